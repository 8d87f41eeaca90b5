import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import { AGENT_VERSION } from '@muster/vm-agent/machine/agent-version.ts'
import { PROJECT_ROOT, startProgram } from '../program.ts'

/** The releases that a site's coordinator serves, signed with the site's key. */
export interface SiteReleases {
  /** The key that machines must have in `release.keys` to trust the releases. */
  readonly publicKey: string
  /** Publishes an executable on a channel. */
  publish(release: SiteRelease): Promise<void>
}

/** One release of a site. */
export interface SiteRelease {
  /** @default the channel that machines follow by default */
  readonly channel?: string
  readonly version: string
  /** Path of an executable with the agent's file name. */
  readonly file: string
}

const RELEASE = join(PROJECT_ROOT, 'packaging/src/release/main.ts')

/** Generates a key and publishes this checkout's agent as the first release, as an operator would. @param others - more programs for it */
export async function createReleases(folder: string, others: readonly string[] = []): Promise<SiteReleases> {
  const key = join(folder, 'release.key')
  const publicKey = (await runRelease(['keygen', '--out', key])).trim()
  const publish = async ({ channel = DEFAULT_CHANNEL, version, file }: SiteRelease, more: readonly string[] = []) => {
    // Test builds do not report a commit.
    const output = ['--release-version', version, '--commit', '000000000000', '--channel', channel]
    await runRelease(['publish', '--key', key, '--dist', join(folder, 'dist'), ...output, file, ...more])
  }
  await publish({ version: AGENT_VERSION, file: (await cachedBuild()).file }, others)
  return { publicKey, publish }
}

async function runRelease(args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await startProgram(process.execPath, [RELEASE, ...args]).ended
  if (code !== 0) throw new Error(`release ${args[0]} ended with ${code}: ${stdout}${stderr}`)
  return stdout
}
