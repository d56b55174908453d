// Icons for actions and states. Each is one SVG path in a 20 by 20 view box.

export const down = 'm5 7.8 5 5 5-5'
export const more =
  'M4 10a.6.6 0 1 0 1.2 0 .6.6 0 1 0-1.2 0M9.4 10a.6.6 0 1 0 1.2 0 .6.6 0 1 0-1.2 0M14.8 10a.6.6 0 1 0 1.2 0 .6.6 0 1 0-1.2 0'
export const check = 'm4 10.6 3.8 3.8L16 6'
export const checks = 'm1.8 10.8 3.6 3.6 7.8-8.2M9 13l1.4 1.4 7.8-8.2'
export const clock = 'M2.8 10a7.2 7.2 0 1 0 14.4 0 7.2 7.2 0 1 0-14.4 0M10 5.8V10l2.8 1.8'
export const retry = 'M16.4 10a6.4 6.4 0 1 1-1.8-4.5M16.6 3v3.4h-3.4'
export const bubble =
  'M4.6 3.8h10.8a2 2 0 0 1 2 2v6.6a2 2 0 0 1-2 2h-4.9L6.6 17.2v-2.8h-2a2 2 0 0 1-2-2V5.8a2 2 0 0 1 2-2Z'
export const camera =
  'M3 6.8a1.4 1.4 0 0 1 1.4-1.4h2l1.2-1.8h4.8l1.2 1.8h2A1.4 1.4 0 0 1 17 6.8v7.8a1.4 1.4 0 0 1-1.4 1.4H4.4A1.4 1.4 0 0 1 3 14.6ZM7.2 10.4a2.8 2.8 0 1 0 5.6 0 2.8 2.8 0 1 0-5.6 0'
export const clip =
  'm15.9 9.4-5.8 5.8a3.7 3.7 0 0 1-5.2-5.2l6-6a2.5 2.5 0 0 1 3.5 3.5l-5.9 5.9a1.2 1.2 0 0 1-1.8-1.7l5.3-5.3'
export const file =
  'M5.4 2.8h5.9l3.9 3.9v8.9a1.6 1.6 0 0 1-1.6 1.6H5.4a1.6 1.6 0 0 1-1.6-1.6V4.4a1.6 1.6 0 0 1 1.6-1.6ZM11 3v4h4'
export const image =
  'M5 4h10a2 2 0 0 1 2 2v8a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2V6a2 2 0 0 1 2-2ZM3.4 14l3.9-4 3.2 3 2.2-2 3.9 3.6M12.8 7.4h.01'
export const save = 'M10 3.4v9M6.2 9 10 12.8 13.8 9M3.8 16.6h12.4'
export const upload = 'M10 12.8v-9M6.2 7.2 10 3.4l3.8 3.8M3.8 16.6h12.4'
export const send = 'M10 16.2V4.2M4.8 9.2 10 4l5.2 5.2'
export const smile =
  'M2.8 10a7.2 7.2 0 1 0 14.4 0 7.2 7.2 0 1 0-14.4 0M6.9 11.6c.7 1.3 1.8 2 3.1 2s2.4-.7 3.1-2M7.7 7.9v.3M12.3 7.9v.3'
export const moon = 'M16.6 11.8A7 7 0 1 1 8.2 3.4a5.6 5.6 0 0 0 8.4 8.4Z'
export const reply = 'M8 5 3.8 9.2 8 13.4M4 9.2h7.2a5 5 0 0 1 5 5v1'
export const pen = 'm4 16 .8-3.4 8.3-8.3a1.5 1.5 0 0 1 2.1 0l.5.5a1.5 1.5 0 0 1 0 2.1L7.4 15.2Z'
export const undo = 'M7.2 4 3.8 7.4l3.4 3.4M4 7.4h7.6a4.6 4.6 0 0 1 0 9.2H7'
export const mail =
  'M4.4 4.6h11.2A1.4 1.4 0 0 1 17 6v8a1.4 1.4 0 0 1-1.4 1.4H4.4A1.4 1.4 0 0 1 3 14V6a1.4 1.4 0 0 1 1.4-1.4ZM3.4 6.4 10 11l6.6-4.6'
export const stop = 'M2.8 10a7.2 7.2 0 1 0 14.4 0 7.2 7.2 0 1 0-14.4 0M7 10h6'
export const robot =
  'M5.6 6.6h8.8a2 2 0 0 1 2 2v5.6a2 2 0 0 1-2 2H5.6a2 2 0 0 1-2-2V8.6a2 2 0 0 1 2-2ZM10 6.6V3.6M7.6 10.2v1.4M12.4 10.2v1.4M1.6 10.4v2M18.4 10.4v2'
export const warn = 'M10 3.4 2.6 16.2h14.8ZM10 8.4v3.4M10 13.9v.01'
export const lock = 'M4.8 9h10.4v7.6H4.8ZM7 9V6.4a3 3 0 0 1 6 0V9'
