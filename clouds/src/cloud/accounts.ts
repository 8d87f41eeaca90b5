import type { DriverSettings } from './infrastructure.ts'

/** Where to look for the credentials of a user's computer. */
export interface AccountSearch {
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly home: string
  /** The working directory. */
  readonly folder: string
  /** A file that the user named. Only it is read, and a file in another cloud's format yields no accounts. */
  readonly file?: string | undefined
  /** An account that the user named. It is found even if the environment selects another. */
  readonly name?: string | undefined
}

/** A cloud account whose credentials are on this computer. It contains no secret. */
export interface LocalAccount {
  /** The name that the official client knows it by: an entry of `clouds.yaml`, an AWS profile, an Incus remote. */
  readonly name: string
  /** A path, or the names of environment variables. */
  readonly source: string
  /** Settings that open the driver with these credentials, given the same environment. */
  readonly settings: DriverSettings
  /** Where the credentials are sent, if `settings` do not say so in `endpoint`, `certificates` and `fingerprint`. */
  readonly endpoint?: AccountEndpoint | undefined
  /** A secret that the official client would prompt for. The driver reads it from this environment variable. */
  readonly secret?: { readonly variable: string; readonly prompt: string } | undefined
  /** Why these credentials cannot be used, such as an unsupported way of signing in. */
  readonly problem?: { readonly message: string; readonly hint: string } | undefined
}

/** Where an account's credentials are sent. */
export interface AccountEndpoint {
  readonly url: string
  /** Whatever else decides who receives them, as JSON values: further URLs, and how the server is verified. */
  readonly trust: readonly unknown[]
}

/** The result of a search for one kind of cloud. */
export interface FoundAccounts {
  readonly accounts: readonly LocalAccount[]
  /** The paths and variables that were searched, for the error that says that nothing was found. */
  readonly searched: readonly string[]
}

/** Finds credentials where the cloud's official client does. It sends no request, and never throws on a bad file. */
export type FindAccounts = (search: AccountSearch) => Promise<FoundAccounts>
