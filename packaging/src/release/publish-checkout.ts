import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { constants, setPriority } from 'node:os'
import { join } from 'node:path'
import { DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { cachedBuild } from '../cached-build.ts'
import { readCheckout } from '../checkout.ts'
import type { ShippedProgram } from '../shipped-program.ts'
import { cloudAgentFiles, readProgramFile, readVersion } from './program-file.ts'
import { publish } from './publish.ts'
import { makeSigningKey, readSigningKey } from './signing-key.ts'

/** The commit of sources that did not come from git. */
const NO_COMMIT = '0000000'

/**
 * `node publish-checkout.ts FOLDER`: replaces `FOLDER/release` with the CLI and both agents of this checkout, signed
 * with `FOLDER/release.key`. The demo runs this in the background.
 */
async function publishCheckout(folder: string): Promise<void> {
  setPriority(constants.priority.PRIORITY_LOW)
  const { root, commit = NO_COMMIT } = readCheckout()
  const build = async (name: ShippedProgram['name']) => readProgramFile((await cachedBuild({ name })).file, undefined)
  const agent = await build('muster-agent')
  const programs = [agent, await build('muster-cloud-agent'), await build('muster')]
  const key = join(folder, 'release.key')
  if (!existsSync(key)) await makeSigningKey(key)
  const dist = join(folder, 'release')
  await rm(dist, { recursive: true, force: true })
  await publish({
    dist,
    channel: DEFAULT_CHANNEL,
    signer: await readSigningKey(key),
    programs: [...programs, ...(await Promise.all(cloudAgentFiles(root)))],
    version: readVersion(agent),
    commit,
    now: systemClock.now(),
  })
}

const [folder] = process.argv.slice(2)
if (folder === undefined) throw new Error('Usage: node publish-checkout.ts FOLDER')
await publishCheckout(folder)
