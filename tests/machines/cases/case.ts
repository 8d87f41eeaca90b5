import type { Site } from '../site.ts'

/** Reports a case's progress to the user. */
export type Progress = (line: string) => void

/** A test case on real machines. It runs unchanged under QEMU and in nspawn. */
export interface MachineCase {
  /** The key that selects the case on the command line. */
  readonly key: string
  /** A sentence that states what is verified. */
  readonly title: string
  /** @throws if the case fails; the message includes the console output */
  run(site: Site, report: Progress): Promise<void>
}
