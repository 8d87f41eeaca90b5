import type { TextEdit } from '@muster/contexts/resources/text-edit.ts'
import { applyTextEdits } from '@muster/contexts/resources/text-edit-apply.ts'
import { ApplyError } from '../apply-error.ts'
import { withoutEarlierLines } from '../inventory/record-change.ts'
import { givenOwner, missingParents, resolveOn } from '../machine.ts'
import { fitCacheSize } from './cache-size.ts'
import { readPresent } from './file.ts'
import { notDoneHere, type ResourceHandler, UP_TO_DATE } from './handler.ts'

/** Maximum size of a file to edit. */
export const MAX_EDITED_BYTES = 4 * 1024 * 1024

/** Edits individual lines of a file that others may also manage. An existing file keeps its mode and owner. */
export const editHandler: ResourceHandler<'edit'> = {
  kind: 'edit',
  async inspect(desired, machine) {
    const path = await resolveOn(machine, desired.path)
    const found = await readPresent(machine, path, MAX_EDITED_BYTES)
    if (found === undefined && desired.whenMissing !== 'create') return missing(desired.path, desired.whenMissing)
    const { entry: present, content: before } = found ?? { entry: undefined, content: new Uint8Array() }
    const edited = editBytes(withoutEarlierLines(desired, machine, { path, content: before }), desired.edits)
    const fitted = desired.cacheSize && (await fitCacheSize(machine, desired.cacheSize, edited, before))
    const { content = edited, warnings = [] } = fitted ?? {}
    if (Buffer.from(before).equals(content)) return { ...UP_TO_DATE, warnings }
    const mode = present?.mode ?? desired.mode
    return {
      action: present === undefined ? 'create' : 'update',
      warnings,
      async perform(target) {
        const owner = givenOwner(target, present ?? { uid: 0, gid: 0 })
        await target.change([...(await missingParents(target, path)), { do: 'write', path, content, mode, owner }])
        return undefined
      },
    }
  },
}

/** Applies edits byte by byte, so that the rest of the file stays as it is in any encoding. */
export function editBytes(before: Uint8Array, edits: readonly TextEdit[]): Uint8Array {
  const text = Buffer.from(before).toString('latin1')
  return new Uint8Array(Buffer.from(applyTextEdits(text, edits.map(asBytes)), 'latin1'))
}

/** Re-encodes an edit's strings as UTF-8 bytes viewed as Latin-1. */
function asBytes(edit: TextEdit): TextEdit {
  const bytes = (text: string) => Buffer.from(text, 'utf8').toString('latin1')
  switch (edit.edit) {
    case 'set':
      return {
        ...edit,
        key: bytes(edit.key),
        separator: bytes(edit.separator),
        value: edit.value === undefined ? undefined : bytes(edit.value),
      }
    case 'first-line':
    case 'line':
    case 'replace-first':
      return { ...edit, line: bytes(edit.line) }
  }
}

function missing(path: string, whenMissing: 'skip' | 'warn' | 'fail') {
  if (whenMissing === 'warn')
    return notDoneHere(`${path} does not exist and was not created: the software that reads it is not installed`, false)
  if (whenMissing === 'skip') return { ...UP_TO_DATE, notes: [`${path} does not exist: nothing to edit`] }
  throw new ApplyError('write-failed', `this context edits ${path}, which does not exist`, {
    hint: `Install the package that provides ${path} in the image, or remove this part of the context.`,
    details: { path },
  })
}
