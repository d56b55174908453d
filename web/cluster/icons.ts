// Icons that only the cluster page uses. Each is one stroked SVG path on a 20 by 20 grid.

export const server =
  'M4.4 3.6h11.2A1.4 1.4 0 0 1 17 5v2.6A1.4 1.4 0 0 1 15.6 9H4.4A1.4 1.4 0 0 1 3 7.6V5a1.4 1.4 0 0 1 1.4-1.4ZM4.4 11h11.2a1.4 1.4 0 0 1 1.4 1.4V15a1.4 1.4 0 0 1-1.4 1.4H4.4A1.4 1.4 0 0 1 3 15v-2.6A1.4 1.4 0 0 1 4.4 11ZM6.2 6.3h.01M6.2 13.7h.01M9.4 6.3h4.4M9.4 13.7h4.4'
export const play = 'M6.4 4v12l9.4-6Z'
export const trace = 'M3.2 14.8v-2.6a3 3 0 0 1 3-3h10M12.6 5.4l3.8 3.8-3.8 3.8'
export const upgrade = 'M10 16.4V7.2M5.8 11.2 10 7l4.2 4.2M4.2 3.8h11.6'
export const settings =
  'M3.4 6h6M13.8 6h2.8M3.4 14h2.8M10.6 14h6M9.4 6a2.2 2.2 0 1 0 4.4 0 2.2 2.2 0 1 0-4.4 0M6.2 14a2.2 2.2 0 1 0 4.4 0 2.2 2.2 0 1 0-4.4 0'
export const braces =
  'M7.6 3.6H6.8A1.8 1.8 0 0 0 5 5.4v2.8A1.8 1.8 0 0 1 3.2 10 1.8 1.8 0 0 1 5 11.8v2.8a1.8 1.8 0 0 0 1.8 1.8h.8M12.4 3.6h.8A1.8 1.8 0 0 1 15 5.4v2.8a1.8 1.8 0 0 0 1.8 1.8 1.8 1.8 0 0 0-1.8 1.8v2.8a1.8 1.8 0 0 1-1.8 1.8h-.8'
export const gauge = 'M4.4 15.2a7 7 0 1 1 11.2 0M10 11.4l3-3.8'
export const lines = 'M4 5.6h12M4 10h12M4 14.4h8'
export const key = 'M3.4 13a3.4 3.4 0 1 0 6.8 0 3.4 3.4 0 1 0-6.8 0M9.2 10.6l6.8-6.8M13 6.8l2.2 2.2M15.2 4.6l1.6 1.6'
