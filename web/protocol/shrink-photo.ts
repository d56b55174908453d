// Makes photos small enough to be sent. Phones take some of 12 to 25 MB. Loaded when somebody chooses one.

/** The longer side in pixels, and those that are tried next when the file is still too large. */
const SIDES = [4096, 3072, 2048]
const QUALITY = 0.85

export interface Picture {
  width: number
  height: number
  /** As a JPEG of that size; null: the browser can't do it. */
  encode(width: number, height: number): Promise<Blob | null>
  close(): void
}
/** Rejects what the browser can't read. */
export type Decode = (file: Blob) => Promise<Picture>

let last: Promise<unknown> = Promise.resolve()

/**
 * The photo as a JPEG of at most `bytesMax`; null: the browser can't make one, or it is wanted no longer. One photo at a
 * time is made: open ones take 200 MB of memory.
 */
export function shrinkPhoto(
  file: File,
  bytesMax: number,
  isWanted: () => boolean,
  decode: Decode = open,
): Promise<File | null> {
  const made = last.then(() => (isWanted() ? shrink(file, bytesMax, decode) : null)).catch(() => null)
  last = made.then(() => {})
  return made
}

async function shrink(file: File, bytesMax: number, decode: Decode): Promise<File | null> {
  const picture = await decode(file)
  const longer = Math.max(picture.width, picture.height)
  try {
    for (const side of SIDES) {
      const scale = Math.min(1, side / longer)
      const sized = (length: number) => Math.max(1, Math.round(length * scale))
      const jpeg = await picture.encode(sized(picture.width), sized(picture.height))
      if (jpeg && jpeg.size <= bytesMax) return new File([jpeg], jpegName(file.name), { type: jpeg.type })
    }
    return null
  } finally {
    picture.close()
  }
}

const jpegName = (name: string) => `${name.replace(/\.[^.]*$/, '')}.jpg`

async function open(file: Blob): Promise<Picture> {
  // Without options it comes upright. The option that says so is unknown to older browsers, which then refuse.
  const bitmap = await createImageBitmap(file)
  const { width, height } = bitmap
  return { width, height, encode: (...size) => encode(bitmap, ...size), close: () => bitmap.close() }
}

async function encode(bitmap: ImageBitmap, width: number, height: number): Promise<Blob | null> {
  const canvas = document.createElement('canvas')
  Object.assign(canvas, { width, height })
  const context = canvas.getContext('2d')
  if (!context) return null
  // What one can see through would become black.
  context.fillStyle = '#fff'
  context.fillRect(0, 0, width, height)
  context.imageSmoothingQuality = 'high'
  context.drawImage(bitmap, 0, 0, width, height)
  const jpeg = await new Promise<Blob | null>(done => canvas.toBlob(done, 'image/jpeg', QUALITY))
  // Safari keeps a canvas's memory for a while, and has little of it.
  canvas.width = canvas.height = 0
  return jpeg
}
