import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { createGzip } from 'node:zlib'
import {
  GATEWAY_PROGRAMS_FOLDER,
  type GatewayPrograms,
  type GatewayStatus,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { compareVersions, isVersion } from '@muster/protocol/wire/releases/version.ts'
import {
  applyDeltaCommand,
  type Delta,
  executableDigest,
  type NodePin,
  readDelta,
} from '@muster/runtime/files/executable-delta.ts'
import { NODE_IN_TARBALL, nodePackageUrl, npmEnvironment } from '@muster/runtime/workstation/node-package.ts'
import { requireSuccess } from '../access/gateway-commands.ts'
import { type RemoteResult, runOnGateway } from '../access/gateway-ssh.ts'
import type { Architecture, GatewayDeps } from '../deps.ts'
import type { GatewayRun } from './gateway-run.ts'

/** The executables on this computer that a gateway should run. */
export interface LocalPrograms {
  readonly digests: GatewayPrograms
  readonly files: readonly LocalProgram[]
}

interface LocalProgram {
  readonly name: keyof GatewayPrograms
  readonly architecture: Architecture
  /** Of the executable, or of its delta file. */
  readonly path: string
  readonly sha256: string
}

type Run = Pick<GatewayRun, 'deps' | 'record' | 'step'>

/** Holds what deltas are applied to, for each architecture. It stays, so that an upgrade needs no download. */
const NODE_FOLDER = '/opt/muster/node'
/** Four times the size of a Node.js package. */
const MAX_DOWNLOAD_BYTES = 200_000_000
const CHUNK_BYTES = 64 * 1024
const PROGRESS_INTERVAL_MS = 10_000

/** Finds and hashes the executables for a gateway. @throws {OperationError} not-found */
export async function findGatewayPrograms(
  deps: GatewayDeps,
  own: Architecture,
  { hasCoordinator, isMixed }: { readonly hasCoordinator: boolean; readonly isMixed: boolean },
): Promise<LocalPrograms> {
  const files: LocalProgram[] = []
  const add = async (name: keyof GatewayPrograms, architecture: Architecture) => {
    const path = await deps.findShipped(name, architecture)
    const sha256 = await executableDigest(path)
    files.push({ name, architecture, path, sha256 })
    return sha256
  }
  const digests = {
    'muster-cloud-agent': await add('muster-cloud-agent', own),
    ...(hasCoordinator && { 'muster-coordinator': await add('muster-coordinator', own) }),
    ...(isMixed && { 'muster-agent': await add('muster-agent', own === 'x64' ? 'arm64' : 'x64') }),
  }
  return { digests, files }
}

/** Whether a gateway also serves machines of the other architecture. */
export function isMixedGateway(status: GatewayStatus | undefined): boolean {
  return status?.setup?.programs['muster-agent'] !== undefined
}

/** Whether a newer Muster than this one has used the gateway's state, which an older one may not be able to read. */
export function isNewerThanCli(status: Pick<GatewayStatus, 'version'> | undefined, cli: string): boolean {
  return status?.version !== undefined && isVersion(status.version) && compareVersions(status.version, cli) > 0
}

/**
 * Copies the executables that the gateway lacks, as deltas against a Node.js that it downloads. If that fails, one
 * executable is uploaded whole, and the other deltas are applied to it.
 */
export async function copyPrograms(run: Run, { files }: LocalPrograms): Promise<void> {
  const { deps } = run
  const listing = await runOnGateway(deps, run.record(), `ls ${GATEWAY_PROGRAMS_FOLDER} ${NODE_FOLDER}`)
  const present = new Set(listing.output.split('\n'))
  for (const { name, architecture, path, sha256 } of files.filter((file) => !present.has(file.sha256))) {
    const delta = await readDelta(path)
    if (delta !== undefined) {
      const hasNode = present.has(baseName(delta.node)) || (await downloadNode(run, delta.node))
      // If not now, then after the upload below.
      present.add(baseName(delta.node))
      if (hasNode && (await upload(run, name, delta.content, deltaScript(delta))).exitCode === 0) continue
    }
    const whole = await buffer(createReadStream(await deps.findProgram(name, architecture)).compose(createGzip()))
    const script = `${IN_DRAFT}\n${storeCommand('gzip -dc', sha256)}\n${delta ? keepCommand(delta.node, 'program') : ''}`
    requireSuccess(await upload(run, `${name} with Node.js`, whole, script))
  }
}

/** @returns whether the gateway has downloaded and verified it */
async function downloadNode({ deps, record, step }: Run, node: NodePin): Promise<boolean> {
  const url = await nodePackageUrl(node, { env: npmEnvironment(deps.environment), signal: deps.signal })
  if (url === undefined) return false
  step(`Downloading Node.js on the gateway (${baseName(node)})`)
  const limits = `--connect-timeout ${stretched(deps.clock, 10)} --speed-limit 10000 --speed-time ${stretched(deps.clock, 30)}`
  const sha512 = Buffer.from(node.integrity.replace('sha512-', ''), 'base64').toString('hex')
  const script = `${IN_DRAFT}
curl -gfsSL ${limits} ${quoteShell(url)} | head -c ${MAX_DOWNLOAD_BYTES} >tarball
echo '${sha512}  tarball' | sha512sum --check --status || { echo 'it does not match its pinned hash' >&2; exit 1; }
tar --occurrence -xzOf tarball ${NODE_IN_TARBALL} >node
${keepCommand(node, 'node')}`
  const { exitCode, errors } = await runOnGateway(deps, record(), script)
  if (exitCode === 0) return true
  // A jump host's banner comes first.
  const reason = (/curl: .*/.exec(errors)?.[0] ?? errors.trim().split('\n').at(-1))?.slice(0, 200)
  deps.emit({ type: 'note', message: `The gateway could not download ${url} (${reason}), so this computer sends it.` })
  return false
}

/** Runs a script with `content` as its input, and reports the progress of a slow upload. */
function upload({ deps, record, step }: Run, what: string, content: Buffer, script: string): Promise<RemoteResult> {
  const size = formatBytes(content.length)
  step(`Uploading ${what} to the gateway (${size})`)
  function* chunks() {
    let reportedAt = deps.clock.monotonic()
    for (let sent = 0; sent < content.length; sent += CHUNK_BYTES) {
      if (deps.clock.monotonic() - reportedAt >= PROGRESS_INTERVAL_MS) {
        reportedAt = deps.clock.monotonic()
        deps.emit({ type: 'note', message: `Uploaded ${formatBytes(sent)} of ${size}` })
      }
      yield content.subarray(sent, sent + CHUNK_BYTES)
    }
  }
  return runOnGateway(deps, record(), script, chunks)
}

/** Starts a script in a temporary folder. `gateway install` removes any that a killed script has left. */
const IN_DRAFT = `set -e; umask 022; mkdir -p ${GATEWAY_PROGRAMS_FOLDER} ${NODE_FOLDER}
draft=$(mktemp -d ${GATEWAY_PROGRAMS_FOLDER}/draft.XXXXXX); trap 'rm -rf "$draft"' EXIT; cd "$draft"`

const baseName = ({ name, version }: NodePin) => `${name}-${version}`

/** Makes a file the base of deltas, instead of any other version. */
function keepCommand(node: NodePin, file: string): string {
  return `rm -f ${NODE_FOLDER}/${node.name}-*; ln ${file} ${NODE_FOLDER}/${baseName(node)}`
}

function deltaScript(delta: Delta): string {
  const producer = applyDeltaCommand(delta, `${NODE_FOLDER}/${baseName(delta.node)}`, 'delta')
  return `${IN_DRAFT}\ngzip -dc >delta\n${storeCommand(producer, delta.sha256)}`
}

/** Writes the output of a command to `program`, and stores it as an executable, but only if it has the digest. */
function storeCommand(producer: string, sha256: string): string {
  return `${producer} >program
echo '${sha256}  program' | sha256sum --check --quiet >&2
chmod 755 program; sync program; ln -f program ../${sha256}`
}
