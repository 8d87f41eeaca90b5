import type { ApiClient } from '@muster/protocol/api/client.ts'
import { isLoopback } from '@muster/protocol/api/pinned-url.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cloud, EnrollmentToken } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { APPROVE_CLIENT_HINT, openOwnerClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { writeNewFile } from '../files/new-file.ts'

/** Finds a cloud by name, `OWNER/NAME` or ID. @throws {CliError} not-found */
export async function findCloud(deps: CliDeps, api: ApiClient, reference: string): Promise<Cloud> {
  const call = { signal: deps.signal }
  if (/^cld_[0-9a-z]{26}$/.test(reference)) return await api.clouds.get(reference, call)
  const { items } = await api.clouds.list({ name: reference.split('/').at(-1) ?? '', ...call })
  const found = items.find((cloud) => referenceOf(cloud) === reference)
  if (found !== undefined) return found
  throw new CliError('not-found', `You have no cloud named "${reference}"`, {
    hint: 'Run "muster cloud list" to see your clouds, or add one: muster cloud add NAME',
  })
}

/** Finds a cloud that the account owns, and opens the client that signs for it. @throws {CliError} not-found, not-allowed */
export async function openOwnCloud(
  deps: CliDeps,
  name: string,
): Promise<{ readonly cloud: Cloud; readonly client: OwnerClient }> {
  const api = await openServer(deps)
  const cloud = await findCloud(deps, api, name)
  if (cloud.owner !== undefined) {
    throw new CliError('not-allowed', `You do not own ${referenceOf(cloud)}`, { hint: `Contact ${cloud.owner}.` })
  }
  return { cloud, client: await openOwnerClient(deps, api) }
}

/** Returns a cloud's status label. `ready` means that machines can be launched there. */
export function stateOfCloud({ isEnabled, isEnrolled, isOnline, report }: Cloud): string {
  if (!isEnrolled) return 'no agent'
  if (!isOnline) return 'offline'
  if (!isEnabled) return 'disabled'
  return (report?.problems.length ?? 0) > 0 ? 'degraded' : 'ready'
}

/**
 * Prints an enrollment token with instructions, or writes it to the `--out` file. Only the token goes to standard
 * output, so it can be piped to the agent's host without appearing in a command line.
 */
export async function printEnrollment(
  deps: CliDeps,
  api: ApiClient,
  { cloud, token: issued, expiresAt }: EnrollmentToken,
  out: string | undefined,
): Promise<void> {
  const { terminal } = deps
  const client = await openOwnerClient(deps, api)
  const token = client.isLinked() ? joinEnrollmentToken(issued, client.keyring()) : issued
  if (!client.isLinked())
    terminal.warn(
      `this CLI is not linked, so the agent will have to get your keys from the coordinator. ${APPROVE_CLIENT_HINT}`,
    )
  const command = `muster-cloud-agent enroll --coordinator ${api.baseUrl}`
  if (isLoopback(api.baseUrl)) {
    terminal.note(`${api.baseUrl} only works on this machine. On other hosts, use the coordinator's public address.`)
  }
  terminal.note('On a host that can reach this cloud, run:')
  if (out === undefined) {
    terminal.note(
      `\n  ${command}\n\nEnter this token when prompted. It is shown only once, is single-use, and expires at ${expiresAt}:\n`,
    )
    terminal.print(token)
    terminal.printJson({ cloud, token, expiresAt, command })
    return
  }
  await writeNewFile(out, `${token}\n`)
  terminal.note(`\n  ${command} --token-file ${out}\n\nThe token in ${out} is single-use and expires at ${expiresAt}.`)
  terminal.printJson({ cloud, file: out, expiresAt, command: `${command} --token-file ${out}` })
}
