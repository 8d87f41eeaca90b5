import type { ApiClient, SharesApi } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { RIGHTS, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { printShares, RIGHT_LABELS, type Shareable, type SignedShare } from './permissions.ts'

/** A resource type that can be shared. */
export interface ShareableKind {
  readonly noun: 'context' | 'cluster'
  /** A further permission that is granted with a signature instead of a share. */
  readonly signedRight?: SignedRight
  sharesOf(api: ApiClient): SharesApi
  find(deps: CliDeps, api: ApiClient, name: string): Promise<Shareable>
}

/** A permission that the owner grants by signing a user's keys. Each method prints its own output. */
export interface SignedRight {
  /** @param isConfirmed - skips the prompt @returns extra fields for `--json` */
  grant(deps: CliDeps, api: ApiClient, resource: Shareable, person: string, isConfirmed: boolean): Promise<object>
  /** @returns false if the person did not have it */
  revoke(deps: CliDeps, api: ApiClient, resource: Shareable, person: string): Promise<boolean>
  list(deps: CliDeps, api: ApiClient, resource: Shareable): Promise<readonly SignedShare[]>
}

interface ShareFlags {
  readonly to: string
  readonly yes?: boolean
}

/** Shares a context or cluster, or lists who has access. */
export async function shareResource(
  deps: CliDeps,
  noun: ShareableKind,
  name: string,
  person: string | undefined,
  { to, yes = false }: ShareFlags,
): Promise<ExitCode> {
  const api = await openServer(deps)
  const resource = await noun.find(deps, api, name)
  if (person === undefined) {
    const signed = resource.owner === undefined ? await noun.signedRight?.list(deps, api, resource) : []
    await printShares(deps, noun.sharesOf(api), resource, signed)
    return EXIT.done
  }
  const right = RIGHTS.find((one) => one === to)
  if (right === undefined) {
    const signed = await noun.signedRight?.grant(deps, api, resource, person, yes)
    deps.terminal.printJson({ [`${noun.noun}Id`]: resource.id, with: person, right: to, ...signed })
    return EXIT.done
  }
  await noun.sharesOf(api).set(resource.id, { with: person, right }, { signal: deps.signal })
  deps.terminal.print(
    `Shared ${printable(resource.name)} with ${printable(person)}, who can now ${RIGHT_LABELS[right]}.`,
  )
  if (resource.latest?.format === 'age') {
    deps.terminal.note('This context is sealed. Send them the passphrase through a separate channel.')
  }
  deps.terminal.printJson({ [`${noun.noun}Id`]: resource.id, with: person, right })
  return EXIT.done
}

/** Revokes a person's access to a context or cluster, or gives up one's own. */
export async function unshareResource(
  deps: CliDeps,
  noun: ShareableKind,
  name: string,
  person: string | undefined,
): Promise<ExitCode> {
  const api = await openServer(deps)
  const call = { signal: deps.signal }
  const resource = await noun.find(deps, api, name)
  if (person === undefined && resource.owner === undefined) {
    throw new CliError('usage', `Specify the user or group to remove from ${printable(name)}`, {
      hint: `See who has access: muster share ${noun.noun} ${printable(name)}`,
    })
  }
  const target = person ?? (await api.accounts.session(call)).account.login
  const wasSigned = (await noun.signedRight?.revoke(deps, api, resource, target)) === true
  const hasShare =
    !wasSigned || (await noun.sharesOf(api).list(resource.id, call)).some((share) => share.with === target)
  if (hasShare) await noun.sharesOf(api).end(resource.id, { with: target, ...call })
  deps.terminal.print(`${printable(referenceOf(resource))} is no longer shared with ${printable(target)}.`)
  deps.terminal.printJson({ [`${noun.noun}Id`]: resource.id, with: target })
  return EXIT.done
}
