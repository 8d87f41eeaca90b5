import type { Command } from 'commander'

/** Verbs that other tools use for the same action. */
const SYNONYMS: readonly (readonly string[])[] = [
  ['delete', 'remove', 'rm', 'del', 'destroy', 'terminate', 'revoke', 'withdraw'],
  ['create', 'new', 'add', 'init'],
  ['list', 'ls', 'ps', 'search'],
  ['show', 'get', 'describe', 'inspect', 'info', 'status'],
  ['set', 'edit', 'update'],
  ['scale', 'resize'],
  ['restart', 'reboot'],
  ['resume', 'unpause', 'uncordon'],
  ['drain', 'cordon'],
  ['validate', 'check', 'lint'],
  ['undo', 'rollback'],
  ['logs', 'log', 'events', 'console'],
]

/** Tasks whose command cannot be found by its name, each with what people type for it. */
const TASKS: readonly (readonly [typed: RegExp, commands: readonly string[]])[] = [
  [/^(cluster )?(create|deploy|launch|start|update|upgrade)$|^cluster (apply|edit)$/, ['muster up']],
  [/^(cluster )?(delete|remove|rm|destroy|terminate|teardown)$/, ['muster down']],
  [/^(cluster )?(show|describe|info)$/, ['muster status']],
  [/^cluster stop$/, ['muster cluster pause', 'muster machine stop', 'muster down']],
  [/^(cluster |machine )?(ssh|connect|shell)$/, ['ssh CLUSTER', 'muster cluster ssh-config', 'muster vm ssh']],
  [/^(submit|exec|sbatch|srun)$/, ['muster run']],
  [/^(queue|squeue|ps)$/, ['muster jobs']],
  [/^(kill|scancel)$/, ['muster cancel']],
  [/^vm (create|new|launch|up)$/, ['muster vm run']],
  [/^machine (add|create|new)$/, ['muster pair']],
  [/^version$/, ['muster --version']],
]

/**
 * Finds what somebody meant by a name that is not a subcommand of `parent`: the same action under another verb, or
 * elsewhere in the command tree. Misspellings are left to commander.
 *
 * @returns command lines such as `muster cluster scale`; empty if nothing matches
 */
export function suggestCommands(parent: Command, name: string): readonly string[] {
  const typed = [...pathOf(parent).slice(1), name].join(' ')
  const task = TASKS.find(([pattern]) => pattern.test(typed))
  if (task !== undefined) return task[1]
  const verbs = SYNONYMS.find((group) => group.includes(name)) ?? []
  const everywhere = descendantsOf(rootOf(parent))
  const candidates = [
    childrenOf(parent).filter((command) => verbs.includes(command.name())),
    everywhere.filter((command) => [name, name.replace(/s$/, '')].includes(command.name())),
    descendantsOf(parent).filter((command) => verbs.includes(command.name())),
  ]
  const best = candidates.find((commands) => commands.length > 0) ?? []
  return best.map((command) => pathOf(command).join(' '))
}

function rootOf(command: Command): Command {
  return command.parent === null ? command : rootOf(command.parent)
}

function pathOf(command: Command): readonly string[] {
  return [...(command.parent === null ? [] : pathOf(command.parent)), command.name()]
}

function childrenOf(command: Command): readonly Command[] {
  return command.createHelp().visibleCommands(command)
}

function descendantsOf(command: Command): readonly Command[] {
  return childrenOf(command).flatMap((child) => [child, ...descendantsOf(child)])
}
