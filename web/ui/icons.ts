// Icons that every page needs for its first render. Each is one SVG path in a 20 by 20 view box.
// The other icons are in `action-icons.ts`.

export const back = 'm12 4.5-5.5 5.5 5.5 5.5'
export const next = 'm8 4.5 5.5 5.5L8 15.5'
export const close = 'm5.2 5.2 9.6 9.6m0-9.6-9.6 9.6'
export const desk = 'M3.5 13.5a6.5 6.5 0 0 1 13 0M2 16.5h16M10 7V4.2M8.4 4.2h3.2'
