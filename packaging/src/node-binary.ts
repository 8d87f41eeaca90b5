import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import type { ByteRange, NodePin } from '@muster/runtime/files/executable-delta.ts'
import { downloadNode } from '@muster/runtime/workstation/node-package.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import type { Architecture } from './architecture.ts'
import { BuildError } from './build-error.ts'
import { unlinkLibatomic } from './libatomic.ts'

const ROOT = join(import.meta.dirname, '../..')
const CACHE = join(ROOT, '.cache/node-packages')
const MODULES = 'node_modules'

/** The lockfile's Node.js for Linux executables of an architecture. */
export function nodePin(architecture: Architecture): NodePin {
  const name = `node-linux-${architecture}`
  const { packages } = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8'))
  const { version, integrity } = packages[`${MODULES}/${name}`]
  return { name, version, integrity }
}

/** Returns the path of that binary. npm installs only this machine's, so another is downloaded. @throws {BuildError} */
export async function nodeBinary(architecture: Architecture): Promise<string> {
  const installed = join(ROOT, MODULES, nodePin(architecture).name, 'bin/node')
  return existsSync(installed) ? installed : (await cachedNodePackage(architecture)).binary
}

/** Writes that binary as the executables embed it, which starts without libatomic. @throws {BuildError} */
export async function writeStandaloneNode(
  architecture: Architecture,
  path: string,
): Promise<{ readonly binary: Buffer; readonly changed: readonly ByteRange[] }> {
  const binary = readFileSync(await nodeBinary(architecture))
  const changed = unlinkLibatomic(binary, architecture)
  writeFileSync(path, binary, { mode: 0o755 })
  return { binary, changed }
}

/** Returns the path of the same major version for this machine, which may be a Mac. @throws {BuildError} */
export function hostNodeBinary(): string {
  const [binary] = globSync(`node-*${process.platform}-${process.arch}/bin/node`, { cwd: join(ROOT, MODULES) })
  if (binary === undefined) throw new BuildError('the Node.js for executables is not installed', 'Run "npm ci".')
  return join(ROOT, MODULES, binary)
}

/** Downloads and verifies the lockfile's Node.js package, once. @throws {BuildError} */
export async function cachedNodePackage(architecture: Architecture) {
  const pin = nodePin(architecture)
  const binary = join(CACHE, `${pin.name}-${pin.version}`)
  const tarball = `${binary}.tgz`
  if (!existsSync(binary)) {
    mkdirSync(CACHE, { recursive: true })
    using draft = mkdtempDisposableSync(join(CACHE, 'draft-'))
    const downloaded = await downloadNode(pin, draft.path).catch((cause: unknown) => {
      throw cause instanceof OperationError ? new BuildError(cause.message, cause.hint ?? '', { cause }) : cause
    })
    renameSync(downloaded.tarball, tarball)
    renameSync(downloaded.binary, binary)
  }
  return { tarball, binary }
}
