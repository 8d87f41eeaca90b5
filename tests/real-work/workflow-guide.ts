import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { PROJECT_ROOT } from '../program.ts'

const GUIDE = readFileSync(join(PROJECT_ROOT, 'docs/guides/compute/workflows.md'), 'utf8')

/** The blocks of shell commands of the guide to workflow managers, as it prints them. */
export const GUIDE_COMMANDS = Array.from(GUIDE.matchAll(/^```sh\n(.*?)^```/gms), ([, block]) => block ?? '')

/** What those commands install. */
export const GUIDE_PACKAGES = {
  python: listIn(/^conda create .* flows (.*)/m),
  rule: listIn(/dependencies: \[(.*)\]/),
  wheels: listIn(/^pip install --quiet (.*)/m),
}

function listIn(pattern: RegExp): readonly string[] {
  const list = pattern.exec(GUIDE)?.[1]
  if (list === undefined) throw new Error(`The guide has no command that matches ${pattern}`)
  return list.split(/,? /)
}
