import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { open, readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { isSea } from 'node:sea'
import { promisify } from 'node:util'
import type { Architecture } from '@muster/gateway/deps.ts'
import { CliError } from '../cli-error.ts'
import { version } from '../version.ts'
import type { Platform } from './platform.ts'

/** A program that the CLI uploads to a gateway. */
export type LinuxProgram = 'muster-cloud-agent' | 'muster-coordinator' | 'muster-agent'

interface Deps {
  readonly signal: AbortSignal
  readonly environment: { readonly programsFolder?: string | undefined; readonly platform: Platform }
  readonly terminal: { note(text: string): void }
}

/** Values of `e_machine` in an ELF header. */
const ELF_MACHINES: Readonly<Record<Architecture, number>> = { x64: 62, arm64: 183 }
const ELF_MACHINE_OFFSET = 18

/**
 * Returns a function that finds the path of a Linux executable: in MUSTER_PROGRAMS, in the companion npm package, or
 * beside the running executable. A checkout builds it.
 *
 * @throws {CliError} not-found
 */
export function programFinder(deps: Deps): (name: LinuxProgram, architecture: Architecture) => Promise<string> {
  return (name, architecture) => findProgram(deps, architecture, name)
}

async function findProgram(deps: Deps, architecture: Architecture, name: LinuxProgram): Promise<string> {
  const { programsFolder, platform } = deps.environment
  const companion = `muster-linux-${architecture}`
  const missing = (where: string, hint: string) =>
    new CliError('not-found', `${name} for Linux on ${architecture} is not ${where}`, { hint })
  const build = `run "npm run build:bin" in Muster's sources on Linux on ${architecture}`
  const folder = programsFolder ?? (isSea() ? dirname(process.execPath) : undefined)
  if (folder !== undefined) {
    if (await isExecutableFor(architecture, join(folder, name))) return join(folder, name)
    throw missing(`in ${folder}`, `Copy it there, or set MUSTER_PROGRAMS to its folder. To build it, ${build}.`)
  }
  // The root of the checkout, or of the npm package.
  const root = join(import.meta.dirname, '../../..')
  const installed = await findPackage(root, companion)
  if (installed?.version === version && (await isExecutableFor(architecture, join(installed.folder, name))))
    return join(installed.folder, name)
  const builder = join(root, 'packaging/src/print-program.ts')
  if (existsSync(builder) && (platform === 'linux' || platform === 'wsl') && process.arch === architecture)
    return await buildFromCheckout(deps, builder, name)
  throw missing(
    installed === undefined ? 'installed' : `installed in version ${version}: ${companion} is ${installed.version}`,
    `Run "npm install --global ./${companion}-${version}.tgz". That file comes with the CLI's package; to build both, ${build}.`,
  )
}

async function findPackage(root: string, name: string) {
  const folder = createRequire(join(root, 'package.json'))
    .resolve.paths(name)
    ?.map((parent) => join(parent, name))
    .find((candidate) => existsSync(join(candidate, 'package.json')))
  if (folder === undefined) return undefined
  const manifest: { readonly version?: unknown } = JSON.parse(await readFile(join(folder, 'package.json'), 'utf8'))
  return { folder, version: String(manifest.version) }
}

async function isExecutableFor(architecture: Architecture, path: string): Promise<boolean> {
  if (!existsSync(path)) return false
  await using file = await open(path, 'r')
  const { buffer } = await file.read(Buffer.alloc(ELF_MACHINE_OFFSET + 2), 0, ELF_MACHINE_OFFSET + 2, 0)
  return (
    buffer.toString('latin1', 0, 4) === '\x7fELF' &&
    buffer.readUInt16LE(ELF_MACHINE_OFFSET) === ELF_MACHINES[architecture]
  )
}

async function buildFromCheckout({ terminal, signal }: Deps, builder: string, name: LinuxProgram): Promise<string> {
  terminal.note(`Building ${name} from this checkout`)
  const { stdout } = await promisify(execFile)(process.execPath, [builder, name], { signal }).catch(
    (cause: Error & { readonly stderr?: string }) => {
      signal.throwIfAborted()
      throw new CliError(
        'not-found',
        `${name} could not be built: ${(cause.stderr || cause.message).trim().slice(-500)}`,
        {
          cause,
          hint: 'Run "npm run build:bin", and set MUSTER_PROGRAMS to the dist folder.',
        },
      )
    },
  )
  return stdout.trim()
}
