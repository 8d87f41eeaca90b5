import { withUpgradeNotes } from '@muster/runtime/commands/upgrade-notes.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { createLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { Command, Option } from 'commander'
import { type CommandEnvironment, withStore, withStoreOptions } from './command-environment.ts'
import { type CommandOptions, type CoordinatorConfig, readConfig } from './config.ts'
import type { Finding } from './operator/finding.ts'
import { lockForServing } from './store/database/serving-lock.ts'
import { openStore } from './store/store.ts'
import { StoreError } from './store/store-error.ts'
import { addUserCommands } from './user-commands.ts'
import { VERSION } from './version.ts'

/** Builds the CLI. `setExit` receives the exit code of a command that did not throw. */
export function createCommands(world: CommandEnvironment, setExit: (code: ExitCode) => void): Command {
  const program = new Command('muster-coordinator')
    .description('The Muster coordinator: API, web UI and database')
    .version(VERSION)
    .configureOutput({ outputError: (text, write) => write(withUpgradeNotes(`${text}(see --help)\n`)) })

  withStoreOptions(program.command('serve'))
    .description('run the coordinator')
    .option('--listen <host:port>', 'address to listen on; port 0 picks a free port (default: 127.0.0.1:8080)')
    .option('--public-url <url>', 'URL at which users reach the coordinator (default: the listen address)')
    .addOption(
      new Option('--registration <mode>', 'whether anyone can create an account (default: closed)').choices([
        'open',
        'closed',
      ]),
    )
    .option('--metrics-listen <address>', 'HOST:PORT for Prometheus metrics, without authentication (default: off)')
    .option('--dist-dir <folder>', 'release folder from which machines download the agent (default: none)')
    .option(
      '--mesh-listen <multiaddr>',
      'address for connections from cluster members, or "off" (default: /ip4/0.0.0.0/tcp/4001)',
    )
    .action((options: CommandOptions) => runServe(world, options))

  withStoreOptions(program.command('migrate'))
    .description('apply pending database migrations')
    .option('--dry-run', 'list pending migrations without applying them; exit code 2 if there are any')
    .action(async (options: CommandOptions & { readonly dryRun?: boolean }) =>
      setExit(await runMigrate(world, options)),
    )

  addUserCommands(program, world)

  withStoreOptions(program.command('backup'))
    .description('back up the store to a file; safe while the coordinator is running')
    .argument('<file>')
    .action((file: string, options: CommandOptions) => runBackup(world, file, options))

  withStoreOptions(program.command('restore'))
    .description('restore a backup into an empty data folder')
    .argument('<file>')
    .option('--without-mesh-key', 'do not restore the mesh key; members of all clusters must rejoin')
    .action((file: string, options: RestoreCommandOptions) => runRestore(world, file, options))

  withStoreOptions(program.command('replace-keys'))
    .description('replace the mesh key and the TLS key of a stopped coordinator; "muster device remove" runs this')
    .action(async (options: CommandOptions) => {
      const config = await readConfig(options, world.facts)
      const { replaceKeys } = await import('./replace-keys.ts')
      await withStore(world, { ...options, mustExist: true }, (store) => replaceKeys(store, config))
    })

  withStoreOptions(program.command('doctor'))
    .description('check the store and configuration for problems')
    .option('--json', 'print JSON')
    .action(async (options: CommandOptions & { readonly json?: boolean }) => setExit(await runDoctor(world, options)))
  return program
}

interface RestoreCommandOptions extends CommandOptions {
  readonly withoutMeshKey?: boolean
}

async function runServe(world: CommandEnvironment, options: CommandOptions): Promise<void> {
  const config = await readConfig(options, world.facts)
  const log = createLog(config.log)
  const store = await openStore(config.store)
  using _lock = config.store.kind === 'sqlite' ? lockForServing(config.store.folder) : undefined
  try {
    // Loaded lazily: the server's libraries dominate startup time, and the other commands do not need them.
    const { serve } = await import('./serve.ts')
    await serve(config, {
      store,
      clock: systemClock,
      random: systemRandom,
      log,
      signal: world.signal,
      onListening: (origin, setupToken) => {
        const url = config.publicUrl ?? origin
        const lines = [`listening on ${url}`]
        if (setupToken !== undefined)
          lines.push(`Create the operator's account: ${new URL(`/setup#${setupToken}`, url)}`)
        // One write, because a script may close the pipe after the first line.
        world.print(lines.join('\n'))
      },
    })
  } finally {
  }
}

async function runMigrate(
  world: CommandEnvironment,
  options: CommandOptions & { readonly dryRun?: boolean },
): Promise<ExitCode> {
  return withStore(world, { ...options, mustExist: options.dryRun === true }, async (store) => {
    if (options.dryRun === true) {
      const { pending } = await store.verify()
      for (const name of pending) world.print(`would apply ${name}`)
      return pending.length === 0 ? EXIT.done : EXIT.differences
    }
    for (const name of await store.migrate()) world.print(`applied ${name}`)
    return EXIT.done
  })
}

async function runBackup(world: CommandEnvironment, file: string, options: CommandOptions): Promise<void> {
  const { keyFile } = await readConfig(options, world.facts)
  const { backup, keyBeside } = await import('./operator/backup.ts')
  await withStore(world, { ...options, mustExist: true }, async (store) => {
    const { sizeBytes, sha256, meshKeySha256 } = await backup(store, file, systemClock.now(), keyFile)
    world.print(`${file}: ${sizeBytes} bytes, sha256 ${sha256}`)
    if (meshKeySha256 !== undefined)
      world.print(`${keyBeside(file)}: this key signs for every cluster; store it separately`)
  })
}

async function runRestore(world: CommandEnvironment, file: string, options: RestoreCommandOptions): Promise<void> {
  const config = await readConfig(options, world.facts)
  const { folder } = sqliteLocation(config)
  const { restore } = await import('./operator/backup.ts')
  const { createdAt, program } = await restore(file, folder, {
    isKeyLeftOut: options.withoutMeshKey === true,
    ...(config.keyFile === undefined ? {} : { keyFile: config.keyFile }),
  })
  world.print(`${folder}: restored the backup from ${createdAt}, created by ${program}`)
}

async function runDoctor(
  world: CommandEnvironment,
  options: CommandOptions & { readonly json?: boolean },
): Promise<ExitCode> {
  const config = await readConfig(options, world.facts)
  const { examine, examineBeforeFirstStart, isStoreMissing } = await import('./operator/doctor.ts')
  const findings =
    config.store.kind === 'sqlite' && isStoreMissing(config.store.folder)
      ? await examineBeforeFirstStart(config, config.store.folder, systemClock)
      : await withStore(world, { ...options, mustExist: true }, (store) => examine(config, store, systemClock))
  if (options.json === true) world.print(JSON.stringify({ findings }, null, 2))
  else for (const finding of findings) world.print(lineOf(finding))
  return findings.some((finding) => finding.severity === 'error') ? EXIT.failed : EXIT.done
}

function lineOf({ severity, check, detail, fix }: Finding): string {
  return `${severity.padEnd(7)} ${check}: ${detail}${fix === undefined ? '' : ` — ${fix}`}`
}

function sqliteLocation({ store }: CoordinatorConfig): { readonly folder: string } {
  if (store.kind === 'sqlite') return store
  throw new StoreError('unusable', 'a PostgreSQL store must be restored with PostgreSQL’s own tools', {
    hint: 'Use pg_restore, or unset DATABASE_URL.',
  })
}
