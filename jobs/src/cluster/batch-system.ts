import type { Resources } from './resources.ts'

/** What the `#SBATCH` lines of a script request. */
export interface Directives {
  /** The options to pass on, by their long names. A flag has no value. */
  readonly options: ReadonlyMap<string, string | undefined>
  /** The options that Muster carries out itself. */
  readonly array?: string | undefined
  readonly outputFile?: string | undefined
  readonly errorFile?: string | undefined
  /** The options that cannot apply. */
  readonly ignored: readonly string[]
}

/** A job, as the command line describes it. */
export interface BatchRequest extends Resources {
  readonly name: string
  readonly account?: string | undefined
  readonly partition?: string | undefined
  readonly isInteractive?: boolean
}

/** The laptop's half of a batch system. The other is in `jobs/python/muster/batch/`. */
export interface BatchSystem {
  readonly name: string
  /** A command that shows whether it works. */
  readonly statusCommand: string
  /** Returns the options of a submission. @throws {CliError} usage - it has no such option */
  submitOptions(request: BatchRequest, directives: Directives): readonly string[]
  /** @param choices - what the cluster offers @param sizeHint - for too large a job */
  explainRejection(
    message: string,
    choices: ReadonlyMap<string, string>,
    sizeHint: string | undefined,
  ): { readonly reason: string; readonly hint: string | undefined }
}
