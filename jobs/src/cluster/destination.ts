import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { isSshUrl, parseSshUrl, type SshHost } from '@muster/runtime/workstation/ssh-address.ts'

/** A value of `--cluster`, in the form that each program takes. None of them can pass for an option or a path. */
export interface Destination {
  /** `[USER@]HOST[:PORT]`, under which this computer remembers it. */
  readonly name: string
  /** The destination for ssh, and the options that go with it. */
  readonly login: string
  readonly portOptions: readonly string[]
  /** What precedes the colon in a path for rsync. */
  readonly rsyncHost: string
  /** What the user types to log in. */
  readonly command: string
}

/** The name is a part of file names. */
const MAX_NAME_CHARS = 200

/** Parses `[ssh://][USER@]HOST[:PORT]`. @throws {CliError} usage */
export function parseDestination(text: string): Destination {
  const { host, user, port } = parseAddress(text)
  const prefix = user === undefined ? '' : `${user}@`
  const rsyncHost = prefix + (host.includes(':') ? `[${host}]` : host)
  const portOptions = port === undefined ? [] : ['-p', String(port)]
  return {
    name: port === undefined ? rsyncHost : `${rsyncHost}:${port}`,
    login: prefix + host,
    portOptions,
    rsyncHost,
    command: ['ssh', ...portOptions, prefix + host].join(' '),
  }
}

function parseAddress(text: string): SshHost {
  try {
    if (text.length > MAX_NAME_CHARS) throw new Error('it is too long')
    return parseSshUrl(isSshUrl(text) ? text : `ssh://${text}`)
  } catch (cause) {
    throw new CliError('usage', `"${printable(text)}" is not the name of a cluster or an ssh host`, {
      cause,
      hint: 'Use NAME or [USER@]HOST[:PORT]. Set a key or a jump host in ~/.ssh/config.',
    })
  }
}
