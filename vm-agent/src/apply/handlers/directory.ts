import { wrongType } from '../filesystem/disk-change.ts'
import { missingParents, resolveOn } from '../machine.ts'
import { compareAttributes } from './attributes.ts'
import { type ResourceHandler, UP_TO_DATE } from './handler.ts'

/** Manages a directory's existence, mode and owner, but not its contents. */
export const directoryHandler: ResourceHandler<'directory'> = {
  kind: 'directory',
  async inspect(desired, machine) {
    const path = await resolveOn(machine, desired.path)
    const present = await machine.tree.entry(path)
    if (present !== undefined && present.type !== 'directory') {
      throw wrongType(path, 'exists but is not a directory')
    }
    const { owner, differs, notes, notDone } = await compareAttributes(machine, present, desired)
    if (present !== undefined && !differs) return { ...UP_TO_DATE, notDone }
    const change = present === undefined ? ('directory' as const) : ('attributes' as const)
    return {
      action: present === undefined ? 'create' : 'update',
      notes,
      notDone,
      async perform(target) {
        const parents = await missingParents(target, path)
        await target.change([...parents, { do: change, path, mode: desired.mode, owner }])
        return undefined
      },
    }
  },
}
