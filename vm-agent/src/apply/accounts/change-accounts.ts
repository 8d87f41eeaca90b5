import { ApplyError } from '../apply-error.ts'
import type { Mutation } from '../filesystem/entry.ts'
import { resolveOn, type TargetMachine, type ToolCall } from '../machine.ts'
import { ACCOUNT_FILE_NAMES, type AccountFiles, accountMutations, readAccountFiles } from './account-files.ts'

/** One change to the accounts, described both as tool calls and as file edits. */
export interface AccountChange {
  /** On a live system: the distribution's tools to run, in order. `argv` must not contain secrets. */
  readonly tools: readonly ToolCall[]
  /** In a tree: returns the desired account files. */
  readonly edit: (files: AccountFiles) => Promise<AccountFiles>
  /** Other paths that the tools create, such as a home directory or mail spool. */
  readonly paths?: readonly string[]
  /** In a tree: returns additional changes, given the edited account files. */
  readonly further?: (files: AccountFiles) => Promise<readonly Mutation[]>
}

/**
 * Changes accounts. On a live system it runs the distribution's tools, which take locks, flush caches and follow local
 * policy. Under another root it edits the files directly, so no tools are needed there.
 * @throws {ApplyError} command-failed, accounts-full, and file system errors
 */
export async function changeAccounts(machine: TargetMachine, change: AccountChange): Promise<void> {
  const { isLive, isRoot } = machine.setting
  if (isLive && isRoot && !machine.isPreview) return runAccountTools(machine, change)
  const before = await readAccountFiles(machine.tree)
  const after = await change.edit(before)
  const mutations = await accountMutations(machine.tree, before, after, isRoot)
  await machine.change([...mutations, ...((await change.further?.(after)) ?? [])])
}

async function runAccountTools(machine: TargetMachine, change: AccountChange): Promise<void> {
  const names = ACCOUNT_FILE_NAMES.flatMap((name) => [`/etc/${name}`, `/etc/${name}-`])
  const paths = await Promise.all(
    [...names, '/etc/.pwd.lock', ...(change.paths ?? [])].map((path) => resolveOn(machine, path)),
  )
  await machine.around(paths, async () => {
    for (const tool of change.tools) await runAccountTool(machine, tool)
  })
}

async function runAccountTool(machine: TargetMachine, tool: ToolCall): Promise<void> {
  const result = await machine.runTool(tool)
  if (result.exitCode === 0) return
  const [program] = tool.argv
  const how = result.startError === undefined ? `exited with ${result.exitCode ?? 'a signal'}` : 'could not be started'
  // The tool's output is omitted because it may echo its input.
  throw new ApplyError('command-failed', `${program} ${how}`, {
    hint:
      result.startError === undefined
        ? `Run ${tool.argv.join(' ')} manually to see why.`
        : `Install ${program} (package passwd or shadow-utils).`,
    details: { program, exitCode: result.exitCode ?? null },
  })
}
