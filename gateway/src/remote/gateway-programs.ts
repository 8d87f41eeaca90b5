import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { createGzip } from 'node:zlib'
import {
  GATEWAY_PROGRAMS_FOLDER,
  type GatewayProgram,
  type GatewayPrograms,
  type GatewayStatus,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { compareVersions, isVersion } from '@muster/protocol/wire/releases/version.ts'
import { requireSuccess } from '../access/gateway-commands.ts'
import { runOnGateway } from '../access/gateway-ssh.ts'
import type { Architecture, GatewayDeps } from '../deps.ts'
import type { GatewayRun } from './gateway-run.ts'

/** The executables on this computer that a gateway should run. */
export interface LocalPrograms {
  readonly digests: GatewayPrograms
  readonly files: readonly { readonly path: string; readonly sha256: string }[]
}

const CHUNK_BYTES = 1024 * 1024

/** Finds and hashes the executables for a gateway. @throws {OperationError} not-found */
export async function findGatewayPrograms(
  deps: GatewayDeps,
  architecture: Architecture,
  hasCoordinator: boolean,
): Promise<LocalPrograms> {
  const describe = async (name: GatewayProgram) => {
    const path = await deps.findProgram(name, architecture)
    const hash = createHash('sha256')
    for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES })) hash.update(chunk)
    return { path, sha256: hash.digest('hex') }
  }
  const agent = await describe('muster-cloud-agent')
  if (!hasCoordinator) return { digests: { 'muster-cloud-agent': agent.sha256 }, files: [agent] }
  const coordinator = await describe('muster-coordinator')
  const digests = { 'muster-cloud-agent': agent.sha256, 'muster-coordinator': coordinator.sha256 }
  return { digests, files: [agent, coordinator] }
}

/** Whether a newer Muster than this one has used the gateway's state, which an older one may not be able to read. */
export function isNewerThanCli(status: Pick<GatewayStatus, 'version'> | undefined, cli: string): boolean {
  return status?.version !== undefined && isVersion(status.version) && compareVersions(status.version, cli) > 0
}

/**
 * Copies the executables that the gateway lacks. If its coordinator runs on another gateway, it downloads them from
 * there, which is faster than a laptop's uplink. The digest from this computer authenticates that download.
 */
export async function copyPrograms(
  run: GatewayRun,
  { files }: LocalPrograms,
  server: string | undefined,
): Promise<void> {
  const { deps } = run
  const listing = await runOnGateway(deps, run.record(), `ls ${GATEWAY_PROGRAMS_FOLDER}`)
  let missing = files.filter(({ sha256 }) => !listing.output.includes(`${sha256}\n`))
  const source = server === undefined ? undefined : splitPinnedUrl(server)?.url
  if (missing.length > 0 && source !== undefined) {
    run.step("Downloading Muster's programs from the first gateway")
    const results = await Promise.all(
      missing.map(({ sha256 }) => {
        const url = quoteShell(`${source}/dist/sha256/${sha256}`)
        const curl = `curl -fsSk --connect-timeout 10 --speed-limit 10000 --speed-time 30 --max-filesize 500M ${url}`
        return runOnGateway(deps, run.record(), storeScript(curl, sha256))
      }),
    )
    missing = missing.filter((_, index) => results[index]?.exitCode !== 0)
  }
  if (missing.length === 0) return
  run.step("Uploading Muster's programs to the gateway")
  await Promise.all(
    missing.map(async ({ path, sha256 }) => {
      const file = createReadStream(path, { highWaterMark: CHUNK_BYTES })
      const gzip = createGzip({ level: 1, chunkSize: CHUNK_BYTES })
      file.on('error', (error) => gzip.destroy(error))
      try {
        requireSuccess(await runOnGateway(deps, run.record(), storeScript('gzip -dc', sha256), file.pipe(gzip)))
      } finally {
        file.destroy()
      }
    }),
  )
}

/** A shell script that stores the output of a command as an executable, but only if it has the digest. */
export function storeScript(producer: string, sha256: string, folder = GATEWAY_PROGRAMS_FOLDER): string {
  return `set -e; umask 022; mkdir -p ${folder}; cd ${folder}
draft=$(mktemp draft.XXXXXX); trap 'rm -f "$draft"' EXIT
${producer} >"$draft"
echo "${sha256}  $draft" | sha256sum --check --quiet >&2
chmod 755 "$draft"; sync "$draft"; mv "$draft" ${sha256}`
}
