import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { type Machine, startMachine } from '../running/agent.ts'
import { type Coordinator, startCoordinator } from '../running/coordinator.ts'
import { type Recorder, startRecorder } from '../secrets/recorder.ts'
import { copyTree, type TreeCopy } from '../trees/debian-tree.ts'
import { launchChromium, type MonitoredPage, openPage } from './chromium.ts'

/** A real coordinator, a real agent on a Debian tree and a real browser. All traffic passes through one recorder. */
export interface Stack {
  readonly coordinator: Coordinator
  readonly recorder: Recorder
  readonly tree: TreeCopy
  readonly machine: Machine
  readonly browser: Browser
  /** Opens a page whose base URL is the coordinator's public URL. */
  openPage(): Promise<MonitoredPage>
  /** Everything that the coordinator has stored so far: its database, journals, settings and logs. */
  stored(): Buffer
  /** Stops everything, in reverse start order. */
  stop(): Promise<void>
}

/** Starts the stack. If one part fails to start, the others are stopped. */
export async function startStack(): Promise<Stack> {
  const stops: (() => Promise<void> | void)[] = []
  const stop = async () => {
    for (let next = stops.pop(); next !== undefined; next = stops.pop()) await next()
  }
  try {
    const recorder = await startRecorder()
    stops.push(() => recorder.close())
    const coordinator = await startCoordinator({ publicUrl: recorder.url })
    stops.push(() => coordinator.stop())
    recorder.forwardTo(coordinator.url)
    const tree = await copyTree()
    stops.push(() => tree.remove())
    const machine = startMachine(recorder.url, tree.root)
    stops.push(() => machine.stop())
    const browser = await launchChromium()
    stops.push(() => browser.close())
    return {
      coordinator,
      recorder,
      tree,
      machine,
      browser,
      openPage: () => openPage(browser, recorder.url),
      stored: () => readStored(coordinator),
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

/**
 * Returns the raw bytes of a coordinator's data files, including the write-ahead log, followed by its process output.
 */
export function readStored({ dataFolder, program }: Coordinator): Buffer {
  const files = readdirSync(dataFolder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  const contents = files.map((entry) => readFileSync(join(entry.parentPath, entry.name)))
  return Buffer.concat([...contents, Buffer.from(program().stdout() + program().stderr())])
}
