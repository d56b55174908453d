// The styles of the bubble and the panel's frame. They are in a shadow root, which isolates them from the host page.

const BUBBLE = 'M4.6 3.8h10.8a2 2 0 0 1 2 2v6.6a2 2 0 0 1-2 2h-4.9L6.6 17.2v-2.8h-2a2 2 0 0 1-2-2V5.8a2 2 0 0 1 2-2Z'
const DOWN = 'm4 7.6 1.4-1.4L10 10.8l4.6-4.6L16 7.6l-6 6Z'

// `--bottom` and `--side` limit the offsets, so that the panel stays usable in a small window.
export const css = `
:host{all:initial!important}
div{position:fixed;top:0;left:0;width:100%;height:100%;z-index:2147483000;pointer-events:none;transform-origin:0 0;direction:ltr;--bottom:min(var(--y),100% - 76px)}
.open{--bottom:min(var(--y),max(20px,100% - 572px))}
button,iframe{position:absolute;right:var(--side);border:0;margin:0;pointer-events:auto}
.left>*{right:auto;left:var(--side)}
button{--side:min(var(--x),100% - 76px);bottom:var(--bottom);display:flex;align-items:center;max-width:min(280px,100% - var(--side) - 20px);height:56px;padding:0;border-radius:28px;cursor:pointer;background:var(--color);color:var(--ink);box-shadow:0 4px 16px #0003,0 1px 3px #0002}
button:hover{filter:brightness(1.08)}
button:focus-visible{outline:3px solid var(--color);outline-offset:3px}
i{flex:none;width:20px;height:20px;margin:18px;transform:scale(1.4);background:currentColor;clip-path:path("${BUBBLE}")}
.open i{clip-path:path("${DOWN}")}
span{margin:0 22px 0 -6px;overflow:hidden;text-overflow:ellipsis;white-space:nowrap;font:600 15px/24px system-ui,sans-serif}
b{position:absolute;top:-4px;right:-4px;min-width:20px;box-sizing:border-box;padding:0 5px;border-radius:10px;background:#b3261e;color:#fff;font:600 12px/20px system-ui,sans-serif}
b:empty,span:empty,[hidden],.small.open button{display:none}
iframe{--width:376px;--side:min(var(--x),100% - var(--width) - 20px);bottom:calc(var(--bottom) + 72px);width:var(--width);height:min(648px,100% - var(--bottom) - 92px);border-radius:16px;background:Canvas;box-shadow:0 12px 48px #0003,0 2px 8px #0002;visibility:hidden;opacity:0;transform:translateY(8px);transition:opacity .2s,transform .2s,visibility 0s .2s}
.card iframe{--width:min(300px,100% - 40px);border-radius:14px}
.open iframe,.card iframe{visibility:visible;opacity:1;transform:none;transition-delay:0s}
.small.open iframe{inset:0;width:100%;height:100%;border-radius:0}
@media(prefers-reduced-motion:reduce){iframe{transition:none}}
@media print{div{display:none}}
`
