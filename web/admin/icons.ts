// Icons that only the admin pages use. Each is one stroked SVG path on a 20 by 20 grid.

export const copy =
  'M8.6 7h6.6a1.6 1.6 0 0 1 1.6 1.6v6.6a1.6 1.6 0 0 1-1.6 1.6H8.6A1.6 1.6 0 0 1 7 15.2V8.6A1.6 1.6 0 0 1 8.6 7ZM4.6 13h-.2A1.4 1.4 0 0 1 3 11.6V4.6a1.4 1.4 0 0 1 1.4-1.4h7a1.4 1.4 0 0 1 1.4 1.4v.2'
export const external =
  'M8 4.4H5a1.4 1.4 0 0 0-1.4 1.4V15A1.4 1.4 0 0 0 5 16.4h9.2a1.4 1.4 0 0 0 1.4-1.4v-3M11.8 3.6h4.6v4.6M16 4l-6.6 6.6'
export const grip = 'M6.9 5h.6M6.9 10h.6M6.9 15h.6M12.5 5h.6M12.5 10h.6M12.5 15h.6'
export const link =
  'M8.4 11.6a3 3 0 0 0 4.3 0l3-3a3 3 0 0 0-4.3-4.3l-1 1M11.6 8.4a3 3 0 0 0-4.3 0l-3 3a3 3 0 0 0 4.3 4.3l1-1'
export const arrowUp = 'M10 16V4.4M5 9.2l5-5 5 5'
export const arrowDown = 'M10 4v11.6M5 10.8l5 5 5-5'
