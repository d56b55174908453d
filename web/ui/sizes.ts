// Helpers for the sizes of texts and files.

const encoder = new TextEncoder()
export const byteLength = (text: string) => encoder.encode(text).length

/** Formats a size, such as `1.2 MB`. */
export function fileSize(bytes: number, locale: string): string {
  const isLarge = bytes >= 1e6
  const size = isLarge ? bytes / 1e6 : Math.max(1, bytes / 1e3)
  const unit = isLarge ? 'megabyte' : 'kilobyte'
  const maximumFractionDigits = isLarge && size < 100 ? 1 : 0
  return new Intl.NumberFormat(locale, { style: 'unit', unit, maximumFractionDigits }).format(size)
}

/** Returns a file's extension in uppercase, such as `PDF`, or '' if it is missing or longer than five characters. */
export const fileExtension = (name: string) => /\.([a-z0-9]{1,5})$/i.exec(name)?.[1]?.toUpperCase() ?? ''
