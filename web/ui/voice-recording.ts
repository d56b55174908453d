// Records the microphone into a file.

/** AAC first, because every browser and phone plays it. */
const TYPES = ['audio/mp4;codecs=mp4a.40.2', 'audio/webm', 'audio/ogg']
const BITS_PER_SECOND = 64_000

export interface Recording {
  /** Releases the microphone, and resolves with the audio. */
  stop(name: string): Promise<File>
}

/** False on plain HTTP pages, and where the host page's Permissions-Policy forbids the microphone. */
export function canRecord(): boolean {
  const { featurePolicy } = document as { featurePolicy?: { allowsFeature(name: string): boolean } }
  return 'MediaRecorder' in window && !!navigator.mediaDevices && featurePolicy?.allowsFeature('microphone') !== false
}

/** Rejects if there is no microphone or its use is denied. */
export async function startRecording(): Promise<Recording> {
  const stream = await navigator.mediaDevices.getUserMedia({ audio: true })
  const release = () => {
    for (const track of stream.getTracks()) track.stop()
  }
  try {
    const mimeType = TYPES.find(type => MediaRecorder.isTypeSupported(type))
    const recorder = new MediaRecorder(stream, { mimeType, audioBitsPerSecond: BITS_PER_SECOND })
    // Without a time slice, all data arrives in one event when the recording ends.
    const audio = new Promise<Blob>(resolve => {
      recorder.ondataavailable = ({ data }) => resolve(data)
    })
    recorder.start()
    return {
      async stop(name) {
        if (recorder.state !== 'inactive') recorder.stop()
        release()
        const blob = await audio
        const extension = /webm|ogg/.exec(blob.type || (mimeType ?? ''))?.[0] ?? 'm4a'
        return new File([blob], `${name}.${extension}`, { type: blob.type })
      },
    }
  } catch (error) {
    release()
    throw error
  }
}
