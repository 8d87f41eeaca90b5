import { describeAddress } from '../resources/describe.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'
import type { Diagnostic } from '../userdata/diagnostic.ts'
import { createProblemList } from '../userdata/problem.ts'
import { START } from '../userdata/text.ts'

/**
 * Commands, files and keys of accounts that neither the plan makes nor the machine has, as far as it is known: they are
 * left out when their turn comes, unless a script has made the account by then.
 */
export function findMissingAccounts(
  resources: readonly Resource[],
  { accounts }: InstanceFacts,
): readonly Diagnostic[] {
  const problems = createProblemList()
  const present = new Set(['root', ...(accounts ?? [])])
  for (const resource of resources) if (resource.kind === 'user') present.add(resource.name)
  for (const resource of resources) {
    const owner = ownerOf(resource)
    if (owner === undefined || present.has(owner)) continue
    if (isOfProgram(resource)) {
      // Whether the program is there, only the machine knows.
      if (accounts === undefined) continue
      const message = `This machine has no account "${owner}": ${describeAddress(resource)} is done only if the script makes it`
      problems.add('account-missing', resource.origin.span ?? START, message, PROGRAM_HINT)
      continue
    }
    const where = accounts === undefined ? 'where the machine has it already' : 'if the script makes it'
    const message = `Nothing here makes the account "${owner}": ${describeAddress(resource)} is done only ${where}`
    const hint = `Add ${owner} to users in the section [cernvm], for example ${owner}:${owner}:PASSWORD.`
    problems.add('account-missing', resource.origin.span ?? START, message, hint)
  }
  return problems.all()
}

const PROGRAM_HINT = 'It comes with a program that the section needs: install that in the image.'

function isOfProgram(resource: Resource): boolean {
  return (resource.kind === 'file' || resource.kind === 'directory') && resource.owner.isOfProgram === true
}

function ownerOf(resource: Resource): string | undefined {
  switch (resource.kind) {
    case 'command':
      return resource.runAs
    case 'file':
      return resource.uidOf ?? resource.owner.user
    case 'directory':
      return resource.owner.user
    case 'ssh-key':
      return resource.user
    default:
      return undefined
  }
}
