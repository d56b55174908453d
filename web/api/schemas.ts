// Access to the types in generated/, which `make api-types` creates from a node's OpenAPI documents.
import type { components as Admin } from './generated/admin.ts'
import type { components as Site } from './generated/site.ts'

type SiteSchemas = Site['schemas']
type AdminSchemas = Admin['schemas']

type DeepRequired<T> = T extends object ? { [Key in keyof T]-?: DeepRequired<T[Key]> } : T

/** A schema of the site API, unchanged. Use it for request bodies, and for responses that omit empty fields. */
export type SiteSchema<Name extends keyof SiteSchemas> = SiteSchemas[Name]

/** A schema of the admin API, unchanged. */
export type AdminSchema<Name extends keyof AdminSchemas> = AdminSchemas[Name]

/**
 * A response of the site API, or only some of its `Fields`, with every field required.
 * The schemas mark a field as optional if it is nullable or has a default, but a node always sends it.
 * The exceptions are the fields with `skip_serializing_if` in the Rust type: use `SiteSchema` for those.
 */
export type SiteResponse<
  Name extends keyof SiteSchemas,
  Fields extends keyof SiteSchemas[Name] = keyof SiteSchemas[Name],
> = DeepRequired<Pick<SiteSchemas[Name], Fields>>

/** The same as `SiteResponse`, for the admin API. */
export type AdminResponse<
  Name extends keyof AdminSchemas,
  Fields extends keyof AdminSchemas[Name] = keyof AdminSchemas[Name],
> = DeepRequired<Pick<AdminSchemas[Name], Fields>>

/** Replaces the types of some fields. It does not compile if `Base` lacks one of them. */
export type Override<Base, Fields extends { [Key in keyof Fields]: Key extends keyof Base ? unknown : never }> = Omit<
  Base,
  keyof Fields
> &
  Fields
