// Refuses the names "." and "..". A browser resolves them in a URL's path, so the request would reach another route.
import { ApiError } from '../protocol/api.ts'

export const DOT_NAME = { type: 'urn:everdesk:problem:dot-name', detail: 'a name cannot consist only of periods' }

/** A leading `../` is the page's own, because a name always follows a route. */
export const hasDotName = (path: string) => /^[^?]*\/\.\.?([/?]|$)/.test(path.replace(/^(\.\.\/)+/, ''))

/** Throws the `ApiError` of an invalid name. */
export function refuseDotName(path: string): void {
  if (hasDotName(path)) throw new ApiError(422, new Response(JSON.stringify(DOT_NAME), { status: 422 }))
}
