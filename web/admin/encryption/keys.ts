// An owner's actions on keys and devices. Private keys stay in this browser.
import type { EndToEndView } from '../../api/types.ts'
import { ensureDevice, loadDevice } from '../../protocol/end-to-end/device.ts'
import { createApproval, createSiteKey, type OwnerKey } from '../../protocol/end-to-end/owner.ts'
import { deviceFingerprint, siteFingerprint, validApproval } from '../../protocol/end-to-end/site-keys.ts'
import { SUITE } from '../../protocol/end-to-end/suite.ts'
import { deferredStore, openStore } from '../../protocol/store.ts'
import { deviceName } from '../../ui/device-name.ts'
import type { Site } from '../site/site.ts'

export const PATH = 'end-to-end'

type ListedDevice = EndToEndView['devices'][number]
export type CheckedDevice = ListedDevice & { fingerprint: string; isApproved: boolean; isOwn: boolean }

/** The keys and devices that the node reports, checked against the keys in this browser. */
export interface CheckedKeys {
  view: EndToEndView
  /** Null until the owner enters the recovery code. */
  owner: OwnerKey | null
  /** This browser has a signing key, but the node reports a different one. */
  hasChanged: boolean
  devices: readonly CheckedDevice[]
}

const store = deferredStore(openStore())
const loadOwnerKey = (site: Site) => store.get<OwnerKey>(['owner-key', site.account.agent])

/** Pass undefined to delete the key from this browser. */
export async function saveOwnerKey(site: Site, owner: OwnerKey | undefined): Promise<void> {
  await store.write([[['owner-key', site.account.agent], owner]])
  await site.load(PATH)
}

/** Prefers the key in this browser to the one that the node offers. */
export const trustedFingerprint = async (site: Site, offered: string) =>
  siteFingerprint((await loadOwnerKey(site))?.signingKey ?? offered)

export async function checkKeys(site: Site, view: EndToEndView): Promise<CheckedKeys> {
  const signingKey = view.signing_key ?? ''
  const [stored, own] = await Promise.all([loadOwnerKey(site), loadDevice(store, site.account.agent)])
  const devices = view.devices.map(async device => ({
    ...device,
    fingerprint: await deviceFingerprint(signingKey, device),
    isApproved: (await validApproval(signingKey, device))?.number === (view.keys.at(-1)?.number ?? 0),
    isOwn: device.agent === own?.agent && device.public_key === own.public_key,
  }))
  const owner = stored?.signingKey === signingKey ? stored : null
  return { view, owner, hasChanged: stored !== undefined && !owner, devices: await Promise.all(devices) }
}

/** Adds the next site key, and gives it to these devices. */
export async function addSiteKey(
  site: Site,
  owner: OwnerKey,
  view: EndToEndView,
  devices: readonly ListedDevice[],
): Promise<void> {
  const key = await createSiteKey(owner, view.keys.at(-1))
  await site.api.writeWithRetry('POST', `${PATH}/keys`, { suite: SUITE, signing_key: owner.signingKey, key })
  for (const device of devices) {
    // If the device was removed meanwhile, the others must still get the key.
    await approveDevice(site, owner, [key], device).catch(error => {
      if (error.status !== 404) throw error
    })
  }
}

/** Gives the device the newest of `keys`. */
export async function approveDevice(
  site: Site,
  owner: OwnerKey,
  keys: EndToEndView['keys'],
  device: ListedDevice,
): Promise<void> {
  const key = keys.at(-1)
  if (key)
    await site.api.writeWithRetry(
      'PUT',
      `${PATH}/devices/${device.device}/approval`,
      await createApproval(owner, key, device),
    )
}

/** No fingerprint comparison is needed, because the device key comes from this browser. */
export async function approveThisBrowser(site: Site, owner: OwnerKey): Promise<void> {
  const { agent, public_key } = await ensureDevice(store, site.account.agent, owner.signingKey)
  const view = await site.api.writeWithRetry<EndToEndView>('POST', `${PATH}/devices`, {
    name: deviceName(navigator.userAgent),
    public_key,
  })
  const device = view.devices.find(each => each.agent === agent && each.public_key === public_key)
  if (device) await approveDevice(site, owner, view.keys, device)
  await site.load(PATH)
}
