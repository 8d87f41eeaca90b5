import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { cachedEntry } from '../machine-cache.ts'
import { installFromConda } from './conda.ts'
import { TREE_CACHE } from './debian-tree.ts'
import { makeDebianTree } from './debootstrap.ts'
import { ON_DEMAND_RECIPES, RECIPES, readFixture, recipeDigest, type TreeRecipe } from './recipe.ts'

/**
 * Builds one tree unless it is cached: `flock LOCK node tests/trees/build-tree.ts NAME`. The caller must hold the lock;
 * see {@link debianTree}.
 */
async function main(name: string | undefined): Promise<number> {
  const recipes = [...RECIPES, ...ON_DEMAND_RECIPES]
  const recipe = recipes.find((candidate) => candidate.name === name)
  if (recipe === undefined) return fail(`specify one of: ${recipes.map((one) => one.name).join(', ')}`)
  try {
    await cachedEntry(TREE_CACHE, { kind: recipe.name, digest: recipeDigest(recipe) }, async (draft) => {
      report(`building the Debian tree "${recipe.name}" in ${TREE_CACHE} (first run only; takes about a minute)`)
      const tree = join(draft, 'tree')
      await makeDebianTree(recipe, tree, report)
      if (recipe.conda !== undefined) installFromConda(recipe.conda, tree, report)
      layFixtures(recipe, tree)
      report('done')
    })
    return 0
  } catch (error) {
    return fail(error instanceof Error ? error.message : String(error))
  }
}

function layFixtures(recipe: TreeRecipe, tree: string): void {
  for (const path of recipe.directories) mkdirSync(join(tree, path), { recursive: true })
  for (const { path, fixture, mode } of recipe.files) {
    mkdirSync(dirname(join(tree, path)), { recursive: true })
    writeFileSync(join(tree, path), readFixture(fixture))
    chmodSync(join(tree, path), mode)
  }
  for (const group of recipe.systemGroups) addAccount('groupadd', [], tree, group)
  for (const user of recipe.systemUsers) addAccount('useradd', ['--user-group', '--no-create-home'], tree, user)
}

function addAccount(program: 'groupadd' | 'useradd', options: readonly string[], tree: string, name: string): void {
  const { status } = spawnSync(program, ['--prefix', tree, '--system', ...options, name], { stdio: 'ignore' })
  if (status !== 0) throw new Error(`${program} ${name} ended with ${status}`)
}

function report(text: string): void {
  process.stderr.write(`trees: ${text}\n`)
}

function fail(text: string): number {
  report(text)
  return 1
}

process.exitCode = await main(process.argv[2])
