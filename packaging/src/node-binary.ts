import { hash } from 'node:crypto'
import { accessSync, constants, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type Architecture, HOST, runExecutable } from './architecture.ts'
import { BuildError } from './build-error.ts'
import { runTool } from './run-tool.ts'

/** The Node binary to embed in the programs. */
export interface NodeBinary {
  readonly file: string
  /** For example `24.21.0`. */
  readonly version: string
}

/** Expression that prints a Node binary's version and architecture. */
const FACTS = 'JSON.stringify({ version: process.versions.node, arch: process.arch })'

/**
 * Selects the Node binary to embed: the running one, or one that the release manager has downloaded and verified.
 *
 * @param given - path of the alternative binary
 * @throws {BuildError} if it is missing, is not Node, or has a different architecture or major version
 */
export function chooseNode(given: string | undefined, arch: Architecture = HOST): NodeBinary {
  const { execPath, versions } = process
  if (given === undefined) return { file: execPath, version: versions.node }
  const file = resolve(given)
  requireProgram(file)
  const facts = factsOf(file)
  const major = versions.node.split('.')[0]
  if (facts.version.split('.')[0] !== major) {
    throw new BuildError(`${file} is Node ${facts.version}`, `Use Node ${major}, which the programs require.`)
  }
  if (facts.arch === arch) return { file, version: facts.version }
  throw new BuildError(
    `${file} is built for ${facts.arch}`,
    `Use a Node binary for ${arch}, or build on a ${facts.arch} machine.`,
  )
}

/**
 * Returns the lockfile's Node binary for an architecture. npm installs only this machine's, so another one is downloaded
 * into `folder`.
 *
 * @throws {BuildError} if the download fails or does not match the lockfile
 */
export function nodeFromNpm(root: string, architecture: Architecture, folder: string): string {
  if (architecture === HOST) return process.execPath
  const name = `node-linux-${architecture}`
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
  const { version, integrity } = packages[`node_modules/${name}`]
  runTool('npm', ['pack', '--prefer-offline', '--loglevel=error', `${name}@${version}`], { cwd: folder })
  const tarball = join(folder, `${name}-${version}.tgz`)
  if (`sha512-${hash('sha512', readFileSync(tarball), 'base64')}` !== integrity)
    throw new BuildError(`${name} does not match package-lock.json`, 'Check your npm registry, or use --node.')
  runTool('tar', ['-xzf', tarball, 'package/bin/node'], { cwd: folder })
  return join(folder, 'package/bin/node')
}

function requireProgram(file: string): void {
  try {
    accessSync(file, constants.X_OK)
    if (statSync(file).isFile()) return
  } catch (cause) {
    throw new BuildError(`${file} is not executable`, 'Pass bin/node from an unpacked Node.js release.', { cause })
  }
  throw new BuildError(`${file} is not a file`, 'Pass bin/node from an unpacked Node.js release.')
}

function factsOf(file: string): { readonly version: string; readonly arch: string } {
  try {
    // Use an empty environment, since variables such as NODE_OPTIONS could load extra code.
    const facts: unknown = JSON.parse(runExecutable(file, ['--print', FACTS], { env: {} }))
    if (typeof facts === 'object' && facts !== null && 'version' in facts && 'arch' in facts) {
      return { version: String(facts.version), arch: String(facts.arch) }
    }
  } catch (cause) {
    throw new BuildError(`${file} is not a working Node binary`, 'Pass bin/node from an unpacked Node.js release.', {
      cause,
    })
  }
  throw new BuildError(`${file} is not a working Node binary`, 'Pass bin/node from an unpacked Node.js release.')
}
