import { useEffect, useState } from 'preact/hooks'
import { isOffline } from '../../protocol/network.ts'

/** Whether the browser reports that the device has no network. */
export function useDeviceOffline(): boolean {
  const [isDeviceOffline, setDeviceOffline] = useState(isOffline)
  useEffect(() => {
    const update = () => setDeviceOffline(isOffline())
    update()
    addEventListener('online', update)
    addEventListener('offline', update)
    return () => {
      removeEventListener('online', update)
      removeEventListener('offline', update)
    }
  }, [])
  return isDeviceOffline
}
