import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { PLACEHOLDER } from '@muster/jobs/laptop/repository.ts'
import { describe, expect, test } from 'vitest'
import { createLaptop } from '../laptop.ts'
import { createCluster } from './cluster.ts'

const QUERIES = `git diff --raw; git diff-index --name-status HEAD; git diff --cached --no-renames; git rev-parse --short HEAD
git rev-parse HEAD; git branch --show-current; git describe --always --dirty; git describe --tags --always
git log -1 --format=%s; git show -s --format=%ci; git rev-parse --show-prefix; git status --short; git diff --full-index
git rev-list --count HEAD; git log --format=%H%d; git log --format=%s -- data; git ls-files --stage; git status --porcelain=v2`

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
    ['a rename after the tag', 'git tag v1; git mv data sub/b; git commit -am 2', 'local'],
    ['a project in a subfolder', 'next 2; touch sub/.musterignore', 'local/sub'],
    [
      'no changes',
      'ln -s data link; touch -h -d 2001-01-01 link; head -c 600000 /dev/zero >large; git add .; next 2',
      'local',
    ],
    [
      'staged changes',
      'echo 1 >new; echo 2 >>data; git add .; echo 3 >>data; echo 4 >later; git add -N later',
      'local',
    ],
    ['a new mode', 'chmod +x data', 'local'],
    ['its own settings', 'git config core.abbrev 12; touch notes; echo notes >.git/info/exclude', 'local'],
    ['a work tree', 'git tag v1; git worktree add --detach ../other', 'other'],
    ['a shallow clone', 'next 2; next 3; git clone --depth 2 "file://$PWD" ../other', 'other'],
    [
      'a partial clone',
      'echo 2 >data; git add .; next 2; git config uploadpack.allowFilter 1; git clone --filter=blob:none "file://$PWD" ../other',
      'other',
    ],
    ['packed references and a split index', 'git tag -am v1 v1; git gc -q; git update-index --split-index', 'local'],
    ['SHA-256', 'rm -rf .git; git init --object-format=sha256; git add .; next 1; next 2; echo 2 >>data', 'local'],
    [
      'an edit that keeps the size and the time',
      'touch -d 2001-01-01 data; git add .; sleep 1; echo next >data; touch -d 2001-01-01 data',
      'local',
    ],
  ])('responds as on the laptop, with %s', async (_, commands, folder) => {
    const { shell, muster } = createRepository(commands)
    const { stdout, stderr } = await muster(['run', '--', 'sh', '-ec', QUERIES], folder)
    expect(stdout, stderr).toBe(shell(QUERIES, folder))
    expect(stderr).not.toMatch(/Repositories|above its folder|history/)
  })

  test('shows what the job itself has changed', async () => {
    const script = 'echo more >>data; cd sub; git diff'
    const expected = createRepository('').shell(script)
    expect((await createRepository('').run(script)).stdout).toBe(expected)
  })

  test.each([
    [
      'before the first commit',
      'rm -rf .git .env; git init -b new; git add data',
      'git status --porcelain; git diff --cached',
    ],
    [
      'with deleted files',
      'rm data; git rm -q sub/a; echo 1 >new; git add new',
      'git status -s; git describe --always --dirty',
    ],
    [
      'with a rename that was edited',
      'seq 50 >data; git add .; next 2; git mv data b; echo 1 >>b; git add b',
      'git status -s; git diff HEAD',
    ],
    [
      'in a submodule and in another repository inside',
      `git init ../lib; (cd ../lib; echo 1 >f; git add .; next Lib); git -c protocol.file.allow=always submodule add ../lib
      next 2; echo 2 >>lib/f; git init inner; cd inner; next Inner`,
      'git -C lib log; git -C lib diff; git -C inner log; git submodule status; git status -s; git diff',
    ],
  ])('responds as on the laptop %s', async (_, commands, queries) => {
    const { run, shell } = createRepository(commands)
    expect((await run(queries)).stdout).toBe(shell(queries))
  })

  test('names the option for an earlier version, which still leaves out what must stay here', async () => {
    const { run, shell } = createRepository(`echo hush1 >private; echo hush2 >id_rsa; echo hush3 >notes; echo old >gone
      git add .; next 2; git rm -q gone id_rsa notes; echo private >.musterignore; echo notes >.gitignore; echo new >data
      git add .; next 3; echo hush4 >data; git stash; git checkout -b side; echo other >data; git add .; next 4; git checkout main`)
    const everything = 'git cat-file --batch --batch-all-objects'
    const queries = 'git show HEAD~:data HEAD~:gone; git diff side -- data; git blame data'
    await expect(run('git show HEAD~:data')).rejects.toThrow('Add --git-history')
    expect((await run(queries, '--git-history')).stdout).toBe(shell(queries))
    expect((await run(everything, '--git-history')).stdout).not.toContain('hush')
    expect((await run(everything)).stdout).not.toMatch(/hush|^(old|other)$/m)
  })

  test('has no content from above the project', async () => {
    const { muster } = createRepository('touch sub/.musterignore; echo above >data; git add .; next 2')
    const args = ['run', '--project', '.', '--git-history', '--', 'git', 'cat-file', '--batch', '--batch-all-objects']
    expect(await muster(args, 'local/sub')).toMatchObject({
      code: 0,
      stdout: expect.not.stringMatching(/^(text|above)$/m),
    })
  })

  test('fails at the end of a long history, unless it is sent', { tags: ['slow'] }, async () => {
    const { run } =
      createRepository(`seq 10010 | sed 's|.*|commit refs/heads/long\\ncommitter A <a> & +0000\\ndata 0|' |
      git fast-import --quiet; git symbolic-ref HEAD refs/heads/long; git tag -am v1 v1 HEAD~10005`)
    const script =
      'git describe | cut -d- -f2; git rev-list --count HEAD || echo failed; git log -- data || echo failed'
    expect((await run(script)).stdout).toBe('10005\nfailed\nfailed\n')
    expect((await run(script, '--git-history')).stdout).toBe('10005\n10010\n')
  })

  test('packs only what is new', async () => {
    const { run, shell } = createRepository('next 2')
    const listPacks = async () => (await run('stat -c "%n %y" .git/objects/pack/*.pack')).stdout.split('\n')
    const first = await listPacks()
    shell('echo more >>data')
    expect(await listPacks()).toEqual(first)
    shell('git commit --allow-empty -m 3')
    expect(await listPacks()).toEqual(expect.toSatisfy((all) => all.length === first.length + 1))
  })

  test('keeps a commit of the job from her repository', async () => {
    const { muster, shell } = createRepository('')
    const script = 'echo more >>data; git commit -qam Job; git log --format=%s'
    expect((await muster(['run', '--', 'sh', '-ec', script])).stdout).toBe('Job\nFirst\n')
    expect(shell('git log --format=%s')).toBe('First\n')
  })

  test.each(['git checkout -- data', 'git -C . reset -q --hard'])("%s undoes the job's own edit", async (undo) => {
    const { run, read } = createRepository('git rm -q .env; next 2')
    const before = read('local/data')
    expect((await run(`echo more >>data; ${undo}; cat data`)).stdout).toBe(before)
    expect(read('local/data')).toBe(before)
  })

  test.each(['checkout -- key', 'restore key'])(
    'her edit outlasts "git %s" without the earlier version, until she names the file',
    async (restore) => {
      const { shell, muster } =
        createRepository(`echo 'key filter=crypt' >.gitattributes; git config filter.crypt.clean rev
        echo first >key; git add .; next 2; echo mine >key`)
      const { stderr } = await muster(['run', '--accept', '.', '--yes', '--', 'sh', '-ec', `git ${restore} || rm data`])
      expect(shell('cat key; ls')).toBe('mine\nkey\nsub\n')
      expect(stderr).toContain('--accept key')
      await muster(['logs', '--accept', 'key'])
      expect(shell('ls')).toBe('sub\n')
    },
  )

  test("the placeholder of an earlier release's job does not arrive", async () => {
    const { run, read } = createRepository('')
    await expect(run(`echo '${PLACEHOLDER}' >data`, '--accept', '.')).rejects.toThrow(/placeholder.*: data/)
    expect(read('local/data')).toBe('text\n')
  })

  test('does not take its index from another repository', async () => {
    const { run } = createRepository(
      'git init ../other; cd ../other; touch diary; git add .; ln -sf "$PWD/.git/index" ../local/.git/index',
    )
    expect((await run('git ls-files')).stdout).toBe('.env\ndata\nsub/a\n')
  })

  test('has no remote, and no file that is not uploaded', async () => {
    const { run } = createRepository('git remote add origin https://ada:hush@example.org/a; echo B=1 >>.env')
    expect((await run('cat .git/config; git cat-file --batch --batch-all-objects')).stdout).not.toContain('hush')
  })

  test.each(['echo gitdir: ../local/.git >.git', 'ln -s ../local/.git', 'git clone --shared ../local .'])(
    'is not taken from another folder, after: %s',
    async (command) => {
      const { muster } = createRepository(`mkdir ../clone; cd ../clone; ${command}`)
      expect(await muster(['run', '--', 'git', 'log'], 'clone')).toMatchObject({
        code: 128,
        stderr: expect.stringContaining('could not send this repository'),
      })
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
