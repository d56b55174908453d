import { useEffect, useState } from 'preact/hooks'
import { amrToWav } from './amr.ts'
import { MediaPlayer } from './media-player.tsx'

/** Plays an AMR file. The download is the original. */
export function AmrPlayer({ href, name, onError }: { href: string; name: string; onError: () => void }) {
  const [source, setSource] = useState('')
  // Renewing the link's signature must not interrupt the playback.
  useEffect(() => {
    const unmounted = new AbortController()
    const { signal } = unmounted
    const load = async () => {
      const response = await fetch(href, { signal })
      const wav = await amrToWav(new Uint8Array(await response.arrayBuffer()))
      if (signal.aborted) return
      const url = URL.createObjectURL(wav)
      signal.addEventListener('abort', () => URL.revokeObjectURL(url))
      setSource(url)
    }
    load().catch(() => signal.aborted || onError())
    return () => unmounted.abort()
  }, [href.split('?')[0]])
  return <MediaPlayer type="audio/wav" href={href} source={source} name={name} onError={onError} />
}
