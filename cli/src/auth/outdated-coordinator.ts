import { findLocalCloudRecord } from '@muster/gateway/access/gateway-records.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { compareVersions } from '@muster/protocol/wire/releases/version.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { version } from '../version.ts'
import { localCloudError } from './local-cloud-error.ts'
import { connect, findServer } from './server.ts'

/** How a coordinator fails a request that only a later version understands. */
const MISUNDERSTANDINGS = ['bad-response', 'unknown-route', 'invalid-request', 'wrong-statement']

/** The oldest coordinator that supports all commands. */
const OLDEST_SUPPORTED = '0.5.0'

/** Replaces an error that an outdated coordinator has caused with one that names the upgrade step. */
export async function explainIfOutdated(deps: CliDeps, error: unknown): Promise<unknown> {
  if (!(error instanceof ApiError)) return error
  // The original error is still true if its cause cannot be examined.
  return (await findOutdated(deps, error).catch(() => undefined)) ?? error
}

async function findOutdated(deps: CliDeps, error: ApiError): Promise<Error | undefined> {
  if (error.code !== 'unreachable' && !MISUNDERSTANDINGS.includes(error.code)) return undefined
  const server = await findServer(deps)
  if ((await findLocalCloudRecord(deps))?.server === server) return localCloudError()
  if (error.code === 'unreachable') return undefined
  const theirs = (await connect(deps, server).meta({ signal: deps.signal })).version
  if (compareVersions(theirs, OLDEST_SUPPORTED) >= 0) return undefined
  const message = `The coordinator runs Muster ${printable(theirs)}, which is too old for this command. ${error.message}`
  return new CliError('outdated-coordinator', message, {
    cause: error,
    hint: `Upgrade it to ${version}. On your gateway, "muster up" does that. Elsewhere, its operator installs the new package and restarts the service.`,
  })
}
