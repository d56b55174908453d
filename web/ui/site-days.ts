// Calculates with the days of a site's time zone, which can differ from the browser's.
// A wall time is the reading of a clock in that zone, stored as if it were UTC, so all of its days have 24 hours.

export const DAY_MS = 86_400_000

/** The zone of the site's business hours. Falls back to the browser's if there are none, or if it is unknown here. */
export function siteZone(hours: { zone: string } | null | undefined): string {
  try {
    return new Intl.DateTimeFormat('en', { timeZone: hours?.zone }).resolvedOptions().timeZone
  } catch {
    return siteZone(null)
  }
}

export function toWallTime(at: number, timeZone: string): number {
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' })
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(at)) ?? []
  return at + (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000
}

/** Like the server, this takes the first of a repeated time, and moves a skipped time forward. */
export function fromWallTime(wall: number, zone: string): number {
  const withOffsetAt = (at: number) => wall - (toWallTime(at, zone) - at)
  const before = withOffsetAt(wall - DAY_MS)
  return [before, withOffsetAt(wall + DAY_MS)].find(at => toWallTime(at, zone) === wall) ?? before
}

/** The wall time at which the day of `at` starts. */
export const wallMidnight = (at: number, zone: string) => Math.floor(toWallTime(at, zone) / DAY_MS) * DAY_MS

/** The start of the day that was `days` days before `now`. */
export const startOfDay = (now: number, days: number, zone: string) =>
  fromWallTime(wallMidnight(now, zone) - days * DAY_MS, zone)
