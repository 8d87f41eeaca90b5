import { addGroup } from '../accounts/account-edits.ts'
import { findGroupId, readAccountFiles, readLoginDefs } from '../accounts/account-files.ts'
import { changeAccounts } from '../accounts/change-accounts.ts'
import { type ResourceHandler, UP_TO_DATE } from './handler.ts'

/** Ensures that a group exists. An existing group keeps its ID. */
export const groupHandler: ResourceHandler<'group'> = {
  kind: 'group',
  async inspect(desired, machine) {
    if (findGroupId(await readAccountFiles(machine.tree), desired.name) !== undefined) return UP_TO_DATE
    return {
      action: 'create',
      async perform(target) {
        await changeAccounts(target, {
          tools: [{ argv: ['groupadd', ...(desired.isSystem ? ['--system'] : []), desired.name] }],
          edit: async (files) => addGroup(files, await readLoginDefs(target.tree), desired.name, desired.isSystem),
        })
        return undefined
      },
    }
  },
}
