import { isIP } from 'node:net'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { BastionHostKey, BastionRoute } from '@muster/protocol/wire/clusters/bastion.ts'
import { ClusterLabel } from '@muster/protocol/wire/clusters/labels.ts'
import { Port } from '@muster/protocol/wire/clusters/network.ts'
import { ClusterUser, type UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { Value } from 'typebox/value'
import type { SshTarget } from './format-config.ts'

/** How an invitation starts. The rest is `NAME=VALUE,…`, which needs no quotes in a shell. */
export const INVITATION_PREFIX = 'muster-invitation:'
const MAX_CHARS = 16_384
const KEY_TYPE = 'ssh-ed25519 '
/** Starts the name of the field with a service's host key. */
const HOST_KEY = 'host.'

/** Where a cluster is, and how to recognize it. It has no secret: only the user's own key lets her in. */
export interface Invitation extends Omit<SshTarget, 'host' | 'identity'> {
  /** The `keyId` of each of the user's keys. */
  readonly keyIds: readonly string[]
}

/** The start of a key's fingerprint, which is enough to choose among one person's keys. */
export function keyId(key: string): string {
  return keyFingerprint(key).replace('SHA256:', '').slice(0, 8)
}

/** Formats a user's invitation. */
export function formatInvitation(
  { cluster, head, hostKeys }: Pick<Invitation, 'cluster' | 'head' | 'hostKeys'>,
  { name, keys }: Pick<UserAccount, 'name' | 'keys'>,
): string {
  const { address, port = 22 } = head.bastion ?? head
  const fields = [
    ...Object.entries({ cluster, user: name, keys: keys.map(keyId).join(':'), address, port }),
    ...Object.entries(head.bastion ? { gateway: head.bastion.hostKey, target: head.bastion.target } : {}),
    ...Array.from(hostKeys, ([service, key]) => [HOST_KEY + service, key]),
    // This is last, so that a truncated invitation is invalid.
    ['login', head.service],
  ]
  return INVITATION_PREFIX + fields.map((field) => field.join('=').replace(KEY_TYPE, '')).join(',')
}

/** Parses an invitation from anybody. Every value that it returns is safe for ssh's settings. @throws {CliError} bad-file */
export function parseInvitation(text: string): Invitation {
  // Mail programs break long lines, and quote them.
  const parts = (text.slice(0, MAX_CHARS).split(INVITATION_PREFIX)[1] ?? '').replaceAll(/[\s>]/g, '').split(',')
  const fields: Readonly<Record<string, string>> = Object.fromEntries(parts.map((part) => part.split(/=(.*)/)))
  const { cluster = '', user = '', keys = '', address = '', port, gateway, target = '', login = '', ...rest } = fields
  const hostKeys = new Map(Object.entries(rest).map(([name, key]) => [name.slice(HOST_KEY.length), KEY_TYPE + key]))
  const endpoint = { address, port: Number(port) }
  const bastion = gateway === undefined ? undefined : { ...endpoint, hostKey: KEY_TYPE + gateway, target }
  const isValid =
    text.length <= MAX_CHARS &&
    Object.keys(fields).length === parts.length &&
    Object.keys(rest).every((name) => name.startsWith(HOST_KEY)) &&
    [cluster, ...hostKeys.keys()].every((name) => Value.Check(ClusterLabel, name)) &&
    [...hostKeys.values()].every((key) => Value.Check(BastionHostKey, key)) &&
    hostKeys.has(login) &&
    Value.Check(ClusterUser, { name: user }) &&
    isIP(address) !== 0 &&
    !address.includes('%') &&
    Value.Check(Port, endpoint.port) &&
    (bastion === undefined || Value.Check(BastionRoute, bastion))
  if (!isValid) {
    throw new CliError('bad-file', 'This invitation is incomplete or has been altered', {
      hint: "Copy all of it, in quotes if it has several lines, or ask the cluster's owner to send it again.",
    })
  }
  const head = { service: login, ...(bastion === undefined ? endpoint : { address, bastion }) }
  return { cluster, user, head, hostKeys, keyIds: keys.split(':'), isInvited: true }
}
