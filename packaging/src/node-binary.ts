import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import type { NodePin } from '@muster/runtime/files/executable-delta.ts'
import { downloadNode } from '@muster/runtime/workstation/node-package.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import type { Architecture } from './architecture.ts'
import { BuildError } from './build-error.ts'

const ROOT = join(import.meta.dirname, '../..')
const CACHE = join(ROOT, '.cache/node-packages')

/** The lockfile's Node.js for Linux on an architecture. */
export function nodePin(architecture: Architecture): NodePin {
  const name = `node-linux-${architecture}`
  const { packages } = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8'))
  const { version, integrity } = packages[`node_modules/${name}`]
  return { name, version, integrity }
}

/** Returns the path of that binary. npm installs only this machine's, so another is downloaded. @throws {BuildError} */
export async function nodeBinary(architecture: Architecture): Promise<string> {
  const installed = join(ROOT, 'node_modules', nodePin(architecture).name, 'bin/node')
  return existsSync(installed) ? installed : (await cachedNodePackage(architecture)).binary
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
