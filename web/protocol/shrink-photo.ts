// Shrinks photos to fit the upload limit, because phone photos can be 12 to 25 MB. Loaded on demand.

/** The lengths of the longer side in pixels, tried in order until the file is small enough. */
const SIDES = [4096, 3072, 2048]
const QUALITY = 0.85

export interface DecodedImage {
  width: number
  height: number
  /** Encodes a JPEG of this size. Returns null if the browser cannot. */
  encode(width: number, height: number): Promise<Blob | null>
  close(): void
}
/** Rejects if the browser cannot decode the file. */
export type Decode = (file: Blob) => Promise<DecodedImage>

let queue: Promise<unknown> = Promise.resolve()

/**
 * Returns the photo as a JPEG of at most `bytesMax`, or null if that fails or the upload was cancelled. Photos are
 * processed one at a time, because a decoded photo takes 200 MB of memory.
 */
export function shrinkPhoto(
  file: File,
  bytesMax: number,
  isWanted: () => boolean,
  decode: Decode = open,
): Promise<File | null> {
  const result = queue.then(() => (isWanted() ? shrink(file, bytesMax, decode) : null)).catch(() => null)
  queue = result.then(() => {})
  return result
}

async function shrink(file: File, bytesMax: number, decode: Decode): Promise<File | null> {
  const picture = await decode(file)
  const longer = Math.max(picture.width, picture.height)
  try {
    for (const side of SIDES) {
      const scale = Math.min(1, side / longer)
      const scaled = (length: number) => Math.max(1, Math.round(length * scale))
      const jpeg = await picture.encode(scaled(picture.width), scaled(picture.height))
      if (jpeg && jpeg.size <= bytesMax) return new File([jpeg], jpegName(file.name), { type: jpeg.type })
    }
    return null
  } finally {
    picture.close()
  }
}

const jpegName = (name: string) => `${name.replace(/\.[^.]*$/, '')}.jpg`

async function open(file: Blob): Promise<DecodedImage> {
  // The default applies the photo's orientation. Older browsers reject the explicit option for that.
  const bitmap = await createImageBitmap(file)
  const { width, height } = bitmap
  return { width, height, encode: (...size) => encode(bitmap, ...size), close: () => bitmap.close() }
}

async function encode(bitmap: ImageBitmap, width: number, height: number): Promise<Blob | null> {
  const canvas = document.createElement('canvas')
  Object.assign(canvas, { width, height })
  const context = canvas.getContext('2d')
  if (!context) return null
  // Transparent areas would otherwise turn black.
  context.fillStyle = '#fff'
  context.fillRect(0, 0, width, height)
  context.imageSmoothingQuality = 'high'
  context.drawImage(bitmap, 0, 0, width, height)
  const jpeg = await new Promise<Blob | null>(done => canvas.toBlob(done, 'image/jpeg', QUALITY))
  // Release the canvas now, because Safari has little canvas memory and is slow to free it.
  canvas.width = canvas.height = 0
  return jpeg
}
