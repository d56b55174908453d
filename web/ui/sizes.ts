// How large texts and files are.

const encoder = new TextEncoder()
export const byteLength = (text: string) => encoder.encode(text).length

/** `1.2 MB` */
export function fileSize(bytes: number, locale: string): string {
  const isLarge = bytes >= 1e6
  const size = isLarge ? bytes / 1e6 : Math.max(1, bytes / 1e3)
  const unit = isLarge ? 'megabyte' : 'kilobyte'
  const maximumFractionDigits = isLarge && size < 100 ? 1 : 0
  return new Intl.NumberFormat(locale, { style: 'unit', unit, maximumFractionDigits }).format(size)
}

/** What stands behind the last dot of a file's name, if that says something: `PDF`. */
export const fileKind = (name: string) => /\.([a-z0-9]{1,5})$/i.exec(name)?.[1]?.toUpperCase() ?? ''
