// The widget as a module. It uses the same loader and commands as the script tag.

const queue = () => {
  window.$everdesk ??= []
  return window.$everdesk
}

export function boot(server, options) {
  const source = new URL('widget.js', server.endsWith('/') ? server : `${server}/`).href
  if (!document.querySelector(`script[src="${CSS.escape(source)}"]`)) {
    const script = document.createElement('script')
    script.src = source
    script.async = true
    document.head.append(script)
  }
  queue().push(['boot', options])
}

export function everdesk(command, ...args) {
  queue().push([command, ...args])
}

export function on(event, listener) {
  queue().push(['on', event, listener])
  return () => queue().push(['off', event, listener])
}
