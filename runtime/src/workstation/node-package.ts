import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, mkdtempDisposable, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { applyDelta, type Delta, executableDigest, type NodePin } from '../files/executable-delta.ts'
import { OperationError } from './operation-error.ts'

/** How npm is run. It knows the user's registry, proxy and certificates, and has a cache. */
export interface NpmOptions {
  /** @default that of this process */
  readonly env?: NodeJS.ProcessEnv
  readonly signal?: AbortSignal
}

/** The path of the binary in a Node.js package's tarball. */
export const NODE_IN_TARBALL = 'package/bin/node'
const NPM_VARIABLES = /^(npm_config_.*|(https?|no)_proxy|NODE_EXTRA_CA_CERTS|(LOCAL)?APPDATA)$/i

/** Adds the user's settings for npm to the minimal environment of child processes. */
export function npmEnvironment(environment: Readonly<Record<'childEnv' | 'variables', NodeJS.ProcessEnv>>) {
  const settings = Object.entries(environment.variables).filter(([name]) => NPM_VARIABLES.test(name))
  return { ...environment.childEnv, ...Object.fromEntries(settings) }
}

async function npm(args: readonly string[], cwd: string, options: NpmOptions): Promise<string> {
  // On Windows, npm is a batch file.
  const [program, ...prefix] = process.platform === 'win32' ? (['cmd', '/c', 'npm'] as const) : (['npm'] as const)
  const all = [...prefix, ...args, '--loglevel=error', '--no-update-notifier']
  return (await promisify(execFile)(program, all, { ...options, cwd })).stdout.trim()
}

/** The URL of a package's tarball in this computer's npm registry, without credentials. Undefined without npm. */
export async function nodePackageUrl({ name, version }: NodePin, options: NpmOptions): Promise<string | undefined> {
  const registry = URL.parse(await npm(['config', 'get', 'registry'], '/', options).catch(() => ''))
  if (registry === null) return undefined
  return `${registry.origin}${registry.pathname.replace(/\/$/, '')}/${name}/-/${name}-${version}.tgz`
}

/** Downloads a Node.js package into an empty folder, verifies it, and extracts the binary. @throws {OperationError} */
export async function downloadNode({ name, version, integrity }: NodePin, folder: string, options: NpmOptions = {}) {
  const failure = (reason: string) =>
    new OperationError('not-found', `Cannot download Node.js (${name}@${version}): ${reason}`, {
      hint: 'Check this computer\'s network, and the registry that "npm config get registry" prints. Then try again.',
    })
  await npm(['pack', '--prefer-online', '--ignore-scripts', `${name}@${version}`], folder, options).catch(
    (error: Error & { readonly stderr?: string }) => {
      options.signal?.throwIfAborted()
      throw failure(printable((error.stderr || error.message).split('\n')[0] ?? ''))
    },
  )
  const tarball = join(folder, `${name}-${version}.tgz`)
  if (!existsSync(tarball) || `sha512-${hash('sha512', await readFile(tarball), 'base64')}` !== integrity)
    throw failure('it does not match its pinned hash')
  await promisify(execFile)('tar', ['-xzf', basename(tarball), NODE_IN_TARBALL], { ...options, cwd: folder })
  return { tarball, binary: join(folder, NODE_IN_TARBALL) }
}

/**
 * Makes `target` the executable of a delta. Node.js is downloaded only if neither an executable beside `target` nor
 * this process has the same one.
 *
 * @throws {OperationError}
 */
export async function restoreExecutable(delta: Delta, target: string, options: NpmOptions): Promise<void> {
  if (existsSync(target) && (await executableDigest(target)) === delta.sha256) return
  const folder = dirname(target)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await using work = await mkdtempDisposable(join(folder, 'draft-'))
  const restoreFrom = async (base: string) => {
    const draft = join(work.path, 'executable')
    await writeFile(draft, applyDelta(delta, base), { mode: 0o755 })
    const isIntact = (await executableDigest(draft)) === delta.sha256
    if (isIntact) await rename(draft, target)
    return isIntact
  }
  const others = (await readdir(folder, { withFileTypes: true })).filter((entry) => entry.isFile())
  for (const base of [...others.map(({ name }) => join(folder, name)), process.execPath]) {
    if (await restoreFrom(base)) return
  }
  if (await restoreFrom((await downloadNode(delta.node, work.path, options)).binary)) return
  throw new OperationError('not-found', `This installation's copy of ${basename(target)} is damaged`, {
    hint: 'Install Muster again.',
  })
}
