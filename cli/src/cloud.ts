import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Cloud, EnrollmentToken } from '@muster/protocol/wire/cloud-agents.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { CliError } from './cli-error.ts'
import { writeNewFile } from './new-file.ts'
import { isLoopback } from './user-data.ts'
import type { CliWorld } from './world.ts'

/** A cloud by its name, `OWNER/NAME` or id. @throws {CliError} not-found */
export async function findCloud(world: CliWorld, api: ApiClient, wanted: string): Promise<Cloud> {
  const call = { signal: world.signal }
  if (/^cld_[0-9a-z]{26}$/.test(wanted)) return await api.clouds.get(wanted, call)
  const { items } = await api.clouds.list({ name: wanted.split('/').at(-1) ?? '', ...call })
  const found = items.find((cloud) => referenceOf(cloud) === wanted)
  if (found !== undefined) return found
  throw new CliError('not-found', `You have no cloud named "${wanted}"`, {
    hint: 'See them with "muster cloud list", or add it: muster cloud add NAME',
  })
}

/** How a cloud is, in a word or two: `ready` machines can be started there. */
export function stateOfCloud({ isEnabled, isEnrolled, isOnline, report }: Cloud): string {
  if (!isEnrolled) return 'no agent'
  if (!isOnline) return 'silent'
  if (!isEnabled) return 'switched off'
  return (report?.trouble.length ?? 0) > 0 ? 'in trouble' : 'ready'
}

/**
 * Hands over the right to enroll an agent. The token is the only thing on standard output, so that it can be piped to the
 * agent's host and needs to stand in no command line; `--out` writes it to a file instead.
 */
export async function giveEnrollment(
  world: CliWorld,
  api: ApiClient,
  { cloud, token, expiresAt }: EnrollmentToken,
  out: string | undefined,
): Promise<void> {
  const { terminal } = world
  const command = `muster-cloud-agent enroll --coordinator ${api.baseUrl}`
  if (isLoopback(api.baseUrl)) {
    terminal.note(`${api.baseUrl} only works on this machine: elsewhere, give the coordinator's real address.`)
  }
  terminal.note('On a host that reaches this cloud, run:')
  if (out === undefined) {
    terminal.note(
      `\n  ${command}\n\nIt asks for this token. It is shown only now, and can be used once, until ${expiresAt}:\n`,
    )
    terminal.print(token)
    terminal.printJson({ cloud, token, expiresAt, command })
    return
  }
  await writeNewFile(out, `${token}\n`)
  terminal.note(`\n  ${command} --token-file ${out}\n\nThe token in ${out} can be used once, until ${expiresAt}.`)
  terminal.printJson({ cloud, file: out, expiresAt, command: `${command} --token-file ${out}` })
}
