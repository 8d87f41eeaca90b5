import { accessSync, constants, statSync } from 'node:fs'
import { resolve } from 'node:path'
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
 * Selects the Node binary to embed: the running one, or one that the release manager has downloaded and verified. It
 * also generates the code cache, so it must run on this machine.
 *
 * @param given - path of the alternative binary
 * @throws {BuildError} if it is missing, is not Node, or has a different architecture or major version
 */
export function chooseNode(given: string | undefined): NodeBinary {
  const { execPath, versions, arch } = process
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
    const facts: unknown = JSON.parse(runTool(file, ['--print', FACTS], { env: {} }))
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
