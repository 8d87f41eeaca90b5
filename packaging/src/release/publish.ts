import { chmod, copyFile, mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { openChannel, type ReleaseSigner, type SignedRelease, sealChannel } from '@muster/protocol/release/channel.ts'
import { channelPath, filePath, Release, type ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import { compareVersions, isVersion } from '@muster/protocol/wire/releases/version.ts'
import { syncPath } from '@muster/runtime/files/durable-file.ts'
import { Value } from 'typebox/value'
import { hashFile } from '../checksums.ts'
import { type ProgramFile, readVersion } from './program-file.ts'
import { PublishError } from './publish-error.ts'

/** Programs to publish, and their destination. */
export interface Publication {
  /** Dist folder, created if missing. */
  readonly dist: string
  readonly channel: string
  readonly signer: ReleaseSigner
  readonly programs: readonly ProgramFile[]
  /** @default the version that the programs print */
  readonly version: string | undefined
  readonly commit: string | undefined
  /** Epoch milliseconds. */
  readonly now: number
}

/**
 * Copies programs into a dist folder and publishes them in a channel. The files are written before the channel, so it
 * never references a missing file, even after an interruption.
 *
 * @throws {PublishError} bad-file, older
 */
export async function publish(publication: Publication): Promise<Release> {
  const { dist, channel, signer, programs } = publication
  const release = releaseOf(publication)
  const before = await currentRelease(dist, channel, signer)
  if (before !== undefined) refuseOlder(before.release, release)
  for (const program of programs) await putFile(dist, program)
  await replaceServed(join(dist, channelPath(channel)), `${await sealChannel(release, signer)}\n`)
  return release
}

function releaseOf({ channel, programs, version, commit, now }: Publication): Release {
  const released = version ?? versionOf(programs)
  const release = {
    version: released,
    commit: commit ?? /\+([0-9a-f]{7,64})$/.exec(released)?.[1],
    publishedAt: new Date(now).toISOString(),
    channel,
    files: programs.map(({ file }) => file),
  }
  if (Value.Check(Release, release)) return release
  const where = Value.Errors(Release, release)[0]
  const hint =
    'Pass --release-version 1.2.3 and --commit HASH, or use programs built from a checkout, which print both.'
  throw new PublishError('bad-file', `invalid release: ${where?.instancePath || 'it'} ${where?.message}`, { hint })
}

/** All programs that can run on this machine must report the same version. */
function versionOf(programs: readonly ProgramFile[]): string {
  const askable = programs.filter(({ file }) => file.arch === process.arch)
  const versions = [...new Set((askable.length === 0 ? programs : askable).map(readVersion))]
  const [version, ...others] = versions
  if (version !== undefined && others.length === 0 && isVersion(version)) return version
  throw new PublishError('bad-file', `the programs have different versions: ${versions.join(', ') || 'none'}`, {
    hint: 'A release has one version, like 1.2.3 or 1.2.3+0123abc. Build all programs from one commit.',
  })
}

/**
 * Returns the channel's current release. One signed with another key is ignored, as it is by machines with this key.
 */
async function currentRelease(
  dist: string,
  channel: string,
  signer: ReleaseSigner,
): Promise<SignedRelease | undefined> {
  try {
    return await openChannel(await readFile(join(dist, channelPath(channel)), 'utf8'), { keys: [signer.x], channel })
  } catch {
    return undefined
  }
}

function refuseOlder(before: Release, release: Release): void {
  const hint = 'Agents never downgrade. Publish the code you want them to run under a new version.'
  if (compareVersions(release.version, before.version) < 0) {
    throw new PublishError('older', `the channel has ${before.version}, which is newer than ${release.version}`, {
      hint,
    })
  }
  if (release.publishedAt <= before.publishedAt) {
    throw new PublishError(
      'older',
      `the channel's current release is dated ${before.publishedAt}, which is not in the past`,
      {
        hint: "Check this machine's clock.",
      },
    )
  }
}

async function putFile(dist: string, { path, file }: ProgramFile): Promise<void> {
  const target = join(dist, filePath(file.sha256))
  if (await isIntact(target, file)) return
  await mkdir(join(dist, 'sha256'), { recursive: true })
  const temporary = `${target}.new`
  await copyFile(path, temporary)
  await chmod(temporary, 0o644)
  await finish(temporary, target)
}

/** Writes a world-readable file, since the web server usually runs as another user. */
async function replaceServed(path: string, text: string): Promise<void> {
  await mkdir(join(path, '..'), { recursive: true })
  const temporary = `${path}.new`
  await rm(temporary, { force: true })
  const file = await open(temporary, 'wx', 0o644)
  try {
    await file.writeFile(text)
  } finally {
    await file.close()
  }
  await finish(temporary, path)
}

async function finish(temporary: string, target: string): Promise<void> {
  const file = await open(temporary, 'r+')
  try {
    await file.sync()
  } finally {
    await file.close()
  }
  await rename(temporary, target)
  await syncPath(join(target, '..'))
}

/** Whether a file exists with the expected size and digest. */
export async function isIntact(path: string, { bytes, sha256 }: ReleaseFile): Promise<boolean> {
  try {
    return (await stat(path)).size === bytes && (await hashFile(path)) === sha256
  } catch {
    // Missing or unreadable.
    return false
  }
}
