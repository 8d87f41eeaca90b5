import { formatSavedFile } from '@muster/contexts/resources/change.ts'
import { shorten } from '@muster/protocol/encoding/printable.ts'
import { readAccountFiles } from '../accounts/account-files.ts'
import { entriesOf } from '../accounts/account-lines.ts'
import { listFactors, PAM_FILES } from '../accounts/second-factor.ts'
import { childOf, type FileContent, nameOf } from '../filesystem/entry.ts'
import { readPresent } from '../handlers/file.ts'
import { withoutKey } from '../handlers/ssh-key.ts'
import { findLinkTarget, granteeOf, grantOf, listsGrants, stillGrantedError } from '../inventory/grants.ts'
import { writtenPaths } from '../inventory/inventory-draft.ts'
import type { Release } from '../inventory/release.ts'
import { bytesOf, textOf } from '../inventory/stored-content.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'
import { restartSshd } from '../services/sshd.ts'
import { saveCopy, savedPathOf } from '../state/saved-files.ts'
import { isSwitch } from '../updates/is-switch.ts'
import { type Opening, type OpeningOf, type OpeningState, openingKey, unlessUnreadable } from './opening.ts'

const MAX_BYTES = 256 * 1024
const MAX_SETTINGS_CHARS = 300
/** Files that decide who logs in, who becomes root and what runs unattended. Each home's keys are watched too. */
const FILES = ['/etc/sudoers', '/etc/doas.conf', '/etc/ssh/sshd_config', '/etc/crontab', ...PAM_FILES]
const FOLDERS = [
  '/etc/sudoers.d',
  '/etc/ssh/sshd_config.d',
  '/etc/cron.d',
  '/var/spool/cron',
  '/var/spool/cron/crontabs',
]
const KEYS = '/.ssh/authorized_keys'

/** Starts watching the files that control access. @returns a function that lists their changes */
export async function watchAccessFiles(machine: TargetMachine): Promise<() => Promise<readonly Opening[]>> {
  const earlier = await readAccessFiles(machine)
  return async () =>
    [...(await readAccessFiles(machine))].flatMap(([path, { entry, content }]): readonly Opening[] => {
      const old = earlier.get(path)
      // The script has installed the package that this file comes with.
      if (old === undefined && FILES.includes(path) && path !== '/etc/doas.conf') return []
      const [before, after] = [old === undefined ? '' : textOf(old.content), textOf(content)]
      const [added, removed] = [missingLines(after, before), missingLines(before, after)]
      if (added.length + removed.length === 0) return []
      // A second factor needs sshd's settings, so it must be able to leave with them. Packages edit these files too.
      if (PAM_FILES.includes(path) && listFactors(added.join('\n')).length === 0) return []
      const common = { type: 'lines', path, attributes: { mode: entry.mode, uid: entry.uid, gid: entry.gid } } as const
      if (removed.length > 0 || !path.endsWith(KEYS)) return [{ ...common, subject: nameOf(path), before, after }]
      // Each key is an opening of its own, so that a later version of the script can drop one.
      return added.map((line) => ({
        ...common,
        subject: /AAAA\S+/.exec(line)?.[0] ?? line,
        before: '',
        after: `${line}\n`,
      }))
    })
}

/** Reverts a script's change of a file, or makes it again. Lines that others have added since are kept. */
export async function switchLines(
  opening: OpeningOf<'lines'>,
  state: OpeningState,
  machine: TargetMachine,
): Promise<Release> {
  const { path, before, after } = opening
  const linked = state === 'closed' ? await findLinkTarget(machine, path) : undefined
  if (linked !== undefined) return closeLinkedLines(opening, linked, machine)
  if ((await resolveOn(machine, path)) !== path) return { stays: `${path} has been replaced by a link` }
  const file = await readPresent(machine, path, MAX_BYTES)
  const present = file === undefined ? '' : textOf(file.content)
  const text = state === 'open' ? reopenLines(present, opening, machine) : closeLines(present, opening)
  if (state === 'closed') await rememberEdits(opening, present, file === undefined ? '' : text, machine)
  if (text === present || (file === undefined && state === 'closed')) return {}
  const attributes = file?.entry ?? opening.attributes
  const dropsEdits = isWholeFile(opening) ? present !== after : findEditedRules(present, opening).length > 0
  const isEdited = state === 'closed' && dropsEdits
  const saved = isEdited ? `; ${formatSavedFile('edited', await savedPathOf(machine.setting, path))}` : ''
  const what = path.endsWith(KEYS) && before === '' ? `the key …${opening.subject.slice(-12)} in` : 'the change of'
  return {
    note: `${what} ${path} is ${state === 'open' ? `restored${formatSshdChange(path, present, text)}` : 'withdrawn'}${saved}`,
    async perform(target) {
      if (isEdited && !target.isPreview) await saveCopy(target.setting, path)
      const write = {
        do: 'write',
        path,
        content: bytesOf(text),
        mode: attributes.mode,
        owner: givenOwner(target, attributes),
      } as const
      await target.change(
        text === '' ? [{ do: 'remove', path }] : [...(await missingParents(target, path, attributes)), write],
      )
      if (path.startsWith('/etc/ssh/')) await restartSshd(target)
      return undefined
    },
  }
}

/** Remembers what leaving changes in a file that someone has edited. Edits of keys and sudo rules never return. */
async function rememberEdits(opening: OpeningOf<'lines'>, present: string, closed: string, machine: TargetMachine) {
  const { inventory, runState } = machine
  const key = openingKey(opening)
  if (present === opening.after || listsGrants(opening.path) || runState.get(key) !== 'open' || !isSwitch(machine))
    return
  const content = await inventory.keep(bytesOf(present))
  inventory.localStates.set(key, { of: 'lines', content, closed: await inventory.keep(bytesOf(closed)) })
}

/** Reverses what leaving has changed. A repair makes the script's own change instead. */
function reopenLines(present: string, opening: OpeningOf<'lines'>, { inventory, setting }: TargetMachine): string {
  const { path, before, after } = opening
  const state = inventory.localStates.get(openingKey(opening))
  inventory.localStates.delete(openingKey(opening))
  const [from, to] = state?.of === 'lines' && !setting.isForced ? [state.closed, state.content].map(inventory.kept) : []
  return from && to ? replaceLines(path, present, textOf(from), textOf(to)) : replaceLines(path, present, before, after)
}

/** Names the settings of sshd that change. Only values that cannot be secrets are shown. */
function formatSshdChange(path: string, before: string, after: string): string {
  if (!path.startsWith('/etc/ssh/')) return ''
  const clause = (verb: string, lines: readonly string[]) => {
    const settings = lines.flatMap((line) => /\w+(?:[\s=]+(?:yes|no|\d{1,5})$)?/.exec(line.trim())?.[0] ?? [])
    return settings.length === 0 ? '' : `; it ${verb} ${shorten(settings.join(', '), MAX_SETTINGS_CHARS)}`
  }
  return clause('sets', missingLines(after, before)) + clause('drops', missingLines(before, after))
}

/** @throws {ApplyError} wrong-type - the script's key or rule is still in effect behind the link */
async function closeLinkedLines(
  opening: OpeningOf<'lines'>,
  linked: string,
  { tree }: TargetMachine,
): Promise<Release> {
  const present = (await tree.entry(linked))?.type === 'file' ? textOf(await tree.content(linked, MAX_BYTES)) : ''
  if (withoutGrants(present, opening) !== present) throw stillGrantedError(opening.path, linked)
  return {}
}

/** Whether the script has created a file in which nobody else has a reason to write. */
function isWholeFile({ path, before }: OpeningOf<'lines'>): boolean {
  return before === '' && path.startsWith('/etc/')
}

function closeLines(present: string, opening: OpeningOf<'lines'>): string {
  return isWholeFile(opening) ? '' : withoutGrants(present, opening)
}

function withoutGrants(present: string, opening: OpeningOf<'lines'>): string {
  const { path, before, after } = opening
  if (path.endsWith(KEYS) && before === '') return withoutKey(present, after)
  const edited = findEditedRules(present, opening)
  const rest = present.split('\n').filter((line) => !edited.includes(line))
  return replaceLines(path, rest.join('\n'), after, before)
}

/** Returns the new rules for those users whose rule from the script is gone. They count as edits of that rule. */
function findEditedRules(present: string, { path, before, after }: OpeningOf<'lines'>): readonly string[] {
  const grantsOf = (text: string) => new Set(text.split('\n').map((line) => grantOf(path, line)))
  const [remaining, known] = [grantsOf(present), grantsOf(`${before}\n${after}`)]
  const gone = missingLines(after, before).filter((line) => !remaining.has(grantOf(path, line)))
  const grantees = new Set<string | undefined>(gone.flatMap((line) => granteeOf(path, line) ?? []))
  return present.split('\n').filter((line) => grantees.has(granteeOf(path, line)) && !known.has(grantOf(path, line)))
}

/** Makes the change between two versions of a file in a third. */
function replaceLines(path: string, present: string, from: string, to: string): string {
  if (present === from) return to
  const removed = new Set(missingLines(from, to).map((line) => grantOf(path, line)))
  const desired = new Set(to.split('\n'))
  const kept = present
    .split('\n')
    .filter((line) => desired.has(line) || !removed.has(grantOf(path, line)))
    .join('\n')
  const added = missingLines(to, `${from}\n${kept}`)
  if (added.length === 0) return kept
  return `${kept}${kept === '' || kept.endsWith('\n') ? '' : '\n'}${added.join('\n')}\n`
}

/** Returns the lines of a text that another lacks, without blank ones and comments. */
function missingLines(text: string, other: string): readonly string[] {
  const known = new Set(other.split('\n'))
  return text.split('\n').filter((line) => !/^\s*(?:#|$)/.test(line) && !known.has(line))
}

/** Reads them by canonical path, except those that the context writes itself, which leave with it anyway. */
async function readAccessFiles(machine: TargetMachine): Promise<ReadonlyMap<string, FileContent>> {
  const { tree, inventory } = machine
  const homes = entriesOf((await readAccountFiles(tree)).passwd ?? '').map((fields) => fields[5] ?? '')
  const paths = [...FILES, ...new Set(homes.map((home) => home + KEYS))]
  for (const folder of FOLDERS)
    paths.push(...(await tree.names(await resolveOn(machine, folder))).map((name) => childOf(folder, name)))
  const files = new Map<string, FileContent>()
  for (const path of paths) {
    await unlessUnreadable(async () => {
      const canonical = await resolveOn(machine, path)
      const file = await readPresent(machine, canonical, MAX_BYTES)
      if (file !== undefined) files.set(canonical, file)
    })
  }
  for (const path of writtenPaths(inventory)) files.delete(path)
  return files
}
