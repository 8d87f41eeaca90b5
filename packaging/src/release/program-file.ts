import { spawnSync } from 'node:child_process'
import { constants } from 'node:fs'
import { access, stat } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { PORTABLE_FILES } from '@muster/protocol/release/installers.ts'
import type { ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import { architectureOf } from '../architecture.ts'
import { hashFile } from '../checksums.ts'
import { PublishError } from './publish-error.ts'

type Arch = ReleaseFile['arch']

/** A program to be published. */
export interface ProgramFile {
  readonly path: string
  readonly file: ReleaseFile
}

const VERSION_TIMEOUT_MS = 60_000

/**
 * Inspects a program for publishing. Its name comes from the file name, and its architecture from the ELF header.
 *
 * @param arch - fallback for non-ELF programs, such as scripts
 * @throws {PublishError} bad-file
 */
export async function readProgramFile(path: string, arch: Arch | undefined): Promise<ProgramFile> {
  try {
    await access(path, constants.X_OK)
    const found = architectureOf(path, arch)
    const { size } = await stat(path)
    const file: ReleaseFile = {
      name: basename(path),
      os: 'linux',
      arch: found,
      bytes: size,
      sha256: await hashFile(path),
    }
    return { path: resolve(path), file }
  } catch (cause) {
    const why = messageOf(cause)
    throw new PublishError('bad-file', `${path} cannot be published: ${why}`, {
      cause,
      hint: 'Pass an executable, such as dist/muster-agent from "npm run build:bin".',
    })
  }
}

/** Describes a file that suits any platform. The manifest requires one, which is ignored. */
export async function portableFile(name: string, path: string): Promise<ProgramFile> {
  const { size } = await stat(path)
  return { path, file: { name, os: 'linux', arch: 'x64', bytes: size, sha256: await hashFile(path) } }
}

/** What the cloud agent's install script needs besides the executable. @param root - the checkout */
export function cloudAgentFiles(root: string): readonly Promise<ProgramFile>[] {
  const files = join(root, 'packaging/files/muster-cloud-agent')
  const { cloudAgentUnit, cloudAgentConfig } = PORTABLE_FILES
  return [
    portableFile(cloudAgentUnit, join(files, 'usr/lib/systemd/system', cloudAgentUnit)),
    portableFile(cloudAgentConfig, join(files, 'etc/muster', cloudAgentConfig)),
  ]
}

/**
 * Runs a program with `--version`. It must match this machine's architecture.
 *
 * @throws {PublishError} bad-file
 */
export function readVersion({ path, file }: ProgramFile): string {
  if (file.arch !== process.arch) {
    throw new PublishError(
      'bad-file',
      `${path} is built for ${file.arch}, so its version cannot be read on this machine`,
      {
        hint: 'Pass --release-version, or publish it together with a build for this machine.',
      },
    )
  }
  const { status, stdout, stderr } = spawnSync(path, ['--version'], { encoding: 'utf8', timeout: VERSION_TIMEOUT_MS })
  if (status === 0) return stdout.trim()
  throw new PublishError('bad-file', `${path} --version exited with ${status}: ${stderr.trim()}`, {
    hint: 'Publish a working executable.',
  })
}
