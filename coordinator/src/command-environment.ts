import type { Command } from 'commander'
import { type CommandOptions, type ProcessFacts, readConfig } from './config.ts'
import { openStore, type Store } from './store/store.ts'

/** The process environment of the CLI commands. */
export interface CommandEnvironment {
  readonly facts: ProcessFacts
  readonly signal: AbortSignal
  /** Prints one line to standard output. */
  print(line: string): void
  /** All of standard input; empty when it is a terminal. */
  readInput(): Promise<string>
}

/** Adds the options that locate the store. */
export function withStoreOptions(command: Command): Command {
  return command
    .option('--data <folder>', 'data folder (default: /var/lib/muster-coordinator as root, else ./muster-data)')
    .option('--config <file>', 'configuration file')
}

/** Opens the store for one command. */
export async function withStore<T>(
  world: CommandEnvironment,
  options: CommandOptions & { readonly mustExist?: boolean },
  task: (store: Store) => Promise<T>,
): Promise<T> {
  const store = await openStore((await readConfig(options, world.facts)).store, options)
  try {
    return await task(store)
  } finally {
    await store.close()
  }
}
