import { CliError } from './cli-error.ts'

/** A machine that the user can log in to, with her own ssh configuration. */
export interface SshHost {
  /** A name, an address, or an alias in that configuration. */
  readonly host: string
  readonly user: string | undefined
  readonly port: number | undefined
}

/** Neither part can start with a dash, so ssh cannot take it for an option. */
const SSH_URL = /^ssh:\/\/(?:(\w[\w.@-]{0,63})@)?(\w[\w.-]{0,252}|\[[\da-f:]{2,45}\])(?::(\d{1,5}))?\/?$/i

/** Whether an argument is meant as `ssh://[user@]host[:port]`. */
export function isSshUrl(text: string): boolean {
  return /^ssh:/i.test(text)
}

/** Parses `ssh://[user@]host[:port]`. @throws {CliError} usage */
export function parseSshUrl(text: string): SshHost {
  const [, user, host, port] = SSH_URL.exec(text) ?? []
  if (host === undefined || (port !== undefined && !(Number(port) >= 1 && Number(port) <= 65_535)))
    throw new CliError('usage', 'That is not a valid ssh address', { hint: 'Write it as ssh://[USER@]HOST[:PORT].' })
  return { host: host.replace(/^\[(.*)\]$/, '$1'), user, port: port === undefined ? undefined : Number(port) }
}
