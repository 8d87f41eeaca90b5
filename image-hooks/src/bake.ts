import { existsSync } from 'node:fs'
import { mkdir, mkdtempDisposable, rename, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { syncPath } from '@muster/runtime/files/durable-file.ts'
import { type ProgramRequest, runProgram } from '@muster/runtime/process/run-program.ts'
import { ImageError, toImageError } from './image-error.ts'
import { readShipped } from './shipped-files.ts'

/** What to bake. Paths are absolute. */
export interface BakeRequest {
  /** A qcow2 or raw disk, which is only read. */
  readonly image: string
  /** The qcow2 file to create. */
  readonly out: string
  readonly agent: string
  /** Undefined makes the console prompt for one. */
  readonly coordinator: string | undefined
  readonly releaseKeys: Uint8Array | undefined
}

/** Dependencies of `bake`. */
export interface BakeDeps extends Pick<ProgramRequest, 'clock' | 'env' | 'signal'> {
  readonly report: (line: string) => void
}

const TIMEOUT_MS = 3_600_000

const HINTS = {
  'unsupported-image': `Use a qcow2 or raw disk with one Linux for ${process.arch}, systemd and glibc 2.28 or later, such as CernVM 5. "qemu-img convert -O qcow2" converts other formats.`,
  'image-too-small': 'Make a larger copy with virt-resize, and bake that.',
}

/**
 * Copies a disk image and installs the agent in the copy. libguestfs does that in a small VM without a network, so it
 * needs no root, and the image's programs never run on this computer. The result appears only when it is complete.
 *
 * @throws {ImageError} unsupported-image, image-too-small, no-tool, bad-option, and the errors of writing
 */
export async function bake(deps: BakeDeps, request: BakeRequest): Promise<void> {
  const { image, out } = request
  if (!existsSync(image)) throw new ImageError('bad-option', `${image} does not exist`, { hint: 'Check the path.' })
  if (existsSync(out)) throw new ImageError('bad-option', `${out} already exists`, { hint: 'Choose another name.' })
  await using work = await mkdtempDisposable(join(dirname(out), '.muster-bake-')).catch((error: unknown) => {
    throw toImageError(error, out, 'written')
  })
  const run = (argv: ProgramRequest['argv'], input = '') =>
    runTool({ ...deps, argv, input, directory: work.path }, image)

  // qemu-img takes these for raw disks.
  if (/\.(ova|tar|zip|gz|xz|zst)$/i.test(image)) throw refusal(image, 'it is an archive, so unpack it first')
  const info = JSON.parse(await run(['qemu-img', 'info', '--output=json', image]))
  if (!['qcow2', 'raw'].includes(info.format)) throw refusal(image, `its format is ${info.format}`)
  // Either could name any file of this computer, which would then end up in the result.
  if (info['backing-filename'] ?? info['format-specific']?.data?.['data-file'])
    throw refusal(image, 'it depends on another file')
  await run(['qemu-img', 'create', '-f', 'qcow2', '-F', info.format, '-b', image, 'overlay'])

  deps.report('Installing the agent (a few minutes without KVM) …')
  const script = await stageFiles(work.path, request)
  await run(['guestfish', '--format=qcow2', '--add', 'overlay', '--inspector'], script)
  deps.report('Compressing the image …')
  await run(['qemu-img', 'convert', '-f', 'qcow2', '-O', 'qcow2', '-c', '-W', 'overlay', 'result'])
  await syncPath(join(work.path, 'result'))
  await rename(join(work.path, 'result'), out)
}

/** Returns the guestfish script. The user's input is passed in files, so that none of it is parsed as a command. */
async function stageFiles(folder: string, { agent, coordinator, releaseKeys }: BakeRequest): Promise<string> {
  const files = {
    'bake.sh': await readShipped('bake.sh'),
    'ssh-host-keys.conf': await readShipped('ssh-host-keys.conf'),
    coordinator: coordinator ?? '',
    keys: releaseKeys ?? '',
  }
  await mkdir(join(folder, 'files'))
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder, 'files', name), content)
  await symlink(agent, join(folder, 'files/muster-agent'))
  const options = [
    coordinator === undefined ? '--coordinator-prompt' : '--coordinator "$(cat /tmp/coordinator)"',
    ...(releaseKeys === undefined ? [] : ['--release-key /tmp/keys']),
  ]
  return [
    "sh 'mount -t tmpfs tmpfs /tmp'",
    ...[...Object.keys(files), 'muster-agent'].map((name) => `upload files/${name} /tmp/${name}`),
    'chmod 0755 /tmp/muster-agent',
    `sh 'sh /tmp/bake.sh ${options.join(' ')}'\n`,
  ].join('\n')
}

async function runTool(request: Omit<ProgramRequest, 'timeoutMs'>, image: string): Promise<string> {
  const [program, action] = request.argv
  const { exitCode, startError, output } = await runProgram({ ...request, timeoutMs: TIMEOUT_MS })
  request.signal?.throwIfAborted()
  const text = new TextDecoder().decode(output)
  if (exitCode === 0) return text
  if (startError !== undefined) {
    const hint = 'Run "apt install guestfish qemu-utils", or "dnf install libguestfs qemu-img".'
    throw new ImageError('no-tool', `${program} cannot be started (${startError})`, { hint })
  }
  const detail = printable(text.trim().replaceAll(/\s+/g, ' ').slice(0, 600))
  const [, code, reason] = /refused (unsupported-image|image-too-small): (.*)/.exec(detail) ?? []
  if (reason !== undefined) throw refusal(image, reason, code === 'image-too-small' ? code : undefined)
  if (/no operating system|multi-boot/.test(text)) throw refusal(image, 'it does not contain exactly one system')
  if (/Exec format error/.test(text)) throw refusal(image, 'it is for another processor')
  if (action === 'info' || /error: sh: /.test(text)) throw refusal(image, detail)
  throw new ImageError('write-failed', `${program} failed: ${detail}`, {
    hint: 'The original is unchanged. Check the free disk space, and that "libguestfs-test-tool" passes.',
  })
}

function refusal(image: string, reason: string, code: keyof typeof HINTS = 'unsupported-image'): ImageError {
  return new ImageError(code, `${image} cannot be used: ${reason}`, { hint: HINTS[code] })
}
