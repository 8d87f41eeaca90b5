import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createLaptop } from '../laptop.ts'
import { createCluster } from './cluster.ts'

const QUERIES = `git diff --raw; git diff-index --name-status HEAD; git diff --cached --no-renames; git rev-parse --short HEAD
git rev-parse HEAD; git branch --show-current; git describe --always --dirty; git describe --tags --always
git log -1 --format=%s; git show -s --format=%ci; git rev-parse --show-prefix; git status --short; git diff --full-index`

function createRepository(commands: string) {
  const cluster = createCluster()
  const { root, write, deps } = cluster
  const shell = (script: string, folder = 'local') =>
    execFileSync('sh', ['-ec', script], {
      cwd: join(root, folder),
      env: deps.environment.childEnv,
      encoding: 'utf8',
      stdio: 'pipe',
    })
  write({
    'bin/.gitconfig': '[user]\nname = Ada\nemail = ada@example.org',
    'local/data': 'text\n',
    'local/sub/a': '',
    'local/.env': 'A=hush',
  })
  shell(`git init -b main; git add .; git commit -m First; next() { git commit --allow-empty -m $1; }; ${commands}`)
  const muster = ([command = '', ...args]: readonly string[], folder = 'local') => {
    const decision = command === 'run' ? ['--without', join(root, folder.replace(/\/.*/, ''), '.env')] : []
    return cluster.muster([command, ...decision, ...args], folder)
  }
  const run = (script: string, ...options: readonly string[]) => cluster.run(script, '--without', '.env', ...options)
  return { ...cluster, shell, muster, run }
}

describe("a job's repository", { tags: ['git', 'rsync', 'python3'] }, () => {
  test.each([
    [
      'a tag and an edit',
      'next 2; git tag -am v1 v1; next 3; git tag light; next 4; echo more >>data; touch new',
      'local',
    ],
    ['a merge', 'git branch side; next 2; next 3; git tag v1; git checkout side; next 4; git merge main', 'local/sub'],
    ['a rename after the tag', 'git tag v1; git mv data sub/b; echo more >>sub/b; git commit -am 2', 'local'],
    ['a project in a subfolder', 'next 2; touch sub/.musterignore', 'local/sub'],
    ['no changes', 'ln -s data link; head -c 600000 /dev/zero >large; git add .; next 2', 'local'],
    [
      'staged changes',
      'echo 1 >new; echo 2 >>data; git add .; echo 3 >>data; echo 4 >later; git add -N later',
      'local',
    ],
    ['a new mode', 'chmod +x data', 'local'],
    ['its own settings', 'git config core.abbrev 12; touch notes; echo notes >.git/info/exclude', 'local'],
    ['a work tree', 'git tag v1; git worktree add --detach ../other', 'other'],
  ])('responds as on the laptop, with %s', async (_, commands, folder) => {
    const { shell, muster } = createRepository(commands)
    const { stdout, stderr } = await muster(['run', '--', 'sh', '-ec', QUERIES], folder)
    expect(stdout, stderr).toBe(shell(QUERIES, folder))
    expect(stderr).not.toMatch(/Repositories|above its folder|only the commits/)
  })

  test('shows what the job itself has changed', async () => {
    const script = 'echo more >>data; cd sub; git diff'
    const expected = createRepository('').shell(script)
    expect((await createRepository('').run(script)).stdout).toBe(expected)
  })

  test('names a deleted file without having its content', async () => {
    const { run, shell } = createRepository('echo hush >gone; git add .; next 2; rm gone; git mv data moved')
    const names = 'git status --short; git diff --raw; git describe --always --dirty'
    expect((await run(names)).stdout).toBe(shell(names))
    const { stdout } = await run('git diff; git cat-file --batch --batch-all-objects')
    expect([stdout.includes('was not sent'), stdout.includes('hush')]).toEqual([true, false])
  })

  test.each(['git checkout -- data', 'git -C . reset -q --hard'])("%s undoes the job's own edit", async (undo) => {
    const { run, read } = createRepository('git rm -q .env; next 2')
    const before = read('local/data')
    expect((await run(`echo more >>data; ${undo}; cat data`)).stdout).toBe(before)
    expect(read('local/data')).toBe(before)
  })

  test.each(['git checkout -- diff gone', 'git reset --hard', 'git show HEAD:diff'])(
    '%s fails without the earlier version, and neither deletes nor replaces her file',
    async (restore) => {
      const edit = 'seq 200000 >diff; echo 1 >gone; git add .; next 2; rm gone; echo mine >>diff'
      const { run, shell } = createRepository(edit)
      expect((await run(`${restore} >/dev/null || echo failed`, '--accept', '.')).stdout).toBe('failed\n')
      expect(shell('tail -n 1 diff; test ! -e gone')).toBe('mine\n')
    },
  )

  test.each(['checkout -- large', 'reset --hard'])(
    'her edit outlasts "%s" by a git that is not the one on the PATH, until she names the file',
    async (restore) => {
      const { shell, muster } = createRepository('seq 200000 >large; git add .; next 2; echo mine >>large')
      const script = `/usr/bin/git ${restore} || rm data; ls`
      const { stdout, stderr } = await muster(['run', '--accept', '.', '--yes', '--', 'sh', '-ec', script])
      expect([stdout, shell('tail -n 1 large; ls')]).toEqual(['sub\n', 'mine\nlarge\nsub\n'])
      expect(stderr).toContain('--accept large')
      await muster(['logs', '--accept', 'large'])
      expect(shell('ls')).toBe('sub\n')
    },
  )

  test.each([
    'git diff -- large gone | git apply -R',
    'GIT_REPLACE_REF_BASE=refs/not-sent/ /usr/bin/git checkout -- large gone; echo more >>large',
  ])('a placeholder does not arrive after: %s', async (restore) => {
    const edit = 'seq 200000 >large; echo 1 >gone; git add .; next 2; rm gone; echo mine >>large'
    const { run, shell } = createRepository(edit)
    await expect(run(restore, '--accept', '.')).rejects.toThrow(/placeholder.*: gone, large/)
    expect(shell('tail -n 1 large; test ! -e gone')).toBe('mine\n')
  })

  test('does not take its index from another repository', async () => {
    const { run } = createRepository(
      'git init ../other; cd ../other; touch diary; git add .; ln -sf "$PWD/.git/index" ../local/.git/index',
    )
    expect((await run('git ls-files')).stdout).toBe('.env\ndata\nsub/a\n')
  })

  test('lacks the history, which a job that counts commits is warned about', async () => {
    expect((await createRepository('next 2').run('git rev-list --count HEAD')).stderr).toContain('only the commits')
  })

  test('has no remote, and no file that is not uploaded', async () => {
    const { run } = createRepository('git remote add origin https://ada:hush@example.org/a; echo B=1 >>.env')
    expect((await run('cat .git/config; git cat-file --batch --batch-all-objects')).stdout).not.toContain('hush')
  })

  test.each(['echo gitdir: ../local/.git >.git', 'ln -s ../local/.git', 'git clone --shared ../local .'])(
    'is not taken from another folder, after: %s',
    async (command) => {
      const { muster } = createRepository(`mkdir ../clone; cd ../clone; ${command}`)
      expect(await muster(['run', '--', 'sh', '-c', 'test ! -e .git'], 'clone')).toMatchObject({ code: 0 })
    },
  )

  test.each(['local', 'local/example'])('is read in %s without running what it configures', async (folder) => {
    // Unlike .git, the copy in example/ survives "git clone".
    const { root, muster, shell } =
      createRepository(`git tag v1; echo 'data filter=planted' >.gitattributes; touch -d 2001-01-01 data
      for key in filter.planted.clean core.fsmonitor core.pager; do git config $key "touch '$PWD/../ran'; cat"; done
      git config core.worktree "$PWD"; cp -r .git example`)
    const { stdout } = await muster(['run', '--json', '--', 'true'], folder)
    expect(existsSync(join(root, 'ran'))).toBe(false)
    expect(JSON.parse(stdout).record.commit).toBe(shell('git rev-parse HEAD').trim())
  })
})

test('programs are never searched in the working folder', () => {
  const { deps } = createLaptop({ PATH: '.:/usr/bin:node_modules/.bin::/bin:' })
  expect(deps.environment.childEnv['PATH']).toBe('/usr/bin:/bin')
})
