import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import { installCommand } from '@muster/protocol/release/installers.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { launchChromium, openPage } from '../browser/chromium.ts'
import { pairInPage, passProvider } from '../browser/page-actions.ts'
import { saveScreenshot } from '../browser/screenshots.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { until } from '../until.ts'
import { LONG, SCREEN, startDemo, type TestDemo } from './running-demo.ts'

const read = (...path: readonly string[]) => readFileSync(join(...path), 'utf8')

/**
 * Returns a page's shell examples, except those of npm. `.ci/run` runs `npm start` and `npm test` on a minimal Debian, and
 * the test of the npm package runs the installation.
 */
function readExamples(page: string): readonly string[] {
  const blocks = Array.from(read(PROJECT_ROOT, page).matchAll(/^```sh\n(.*?)^```/gms), ([, block = '']) => block)
  const npmCommands = blocks.join('').match(/^npm [^#\n]*/gm) ?? []
  for (const command of npmCommands) {
    const runner = command.startsWith('npm install') ? 'tests/packaging/npm-package.system.test.ts' : '.ci/run'
    expect(read(PROJECT_ROOT, runner)).toContain(command.replace(/file:\S+/, '').trim())
  }
  return blocks.map((block) => block.replaceAll(/^npm .*\n/gm, '')).filter((block) => block !== '')
}

/** Saves the tutorial's picture: the demo's output from its first job on, and the plot that came back. */
async function saveTerminalPicture(browser: Browser, output: string): Promise<void> {
  const text = output
    .slice(output.indexOf('$ muster run'), output.indexOf('\nThe machine to pair'))
    // These lines describe the computer that takes the picture.
    .replaceAll(/^ *Not using your Python.*\n/gm, '')
    .replaceAll('&', '&amp;')
  const plot = readFileSync(join(PROJECT_ROOT, 'examples/analysis/pendulum.png'), 'base64')
  const { page, context } = await openPage(browser)
  await page.setContent(`<body style="margin: 0 32px; height: 100vh; display: flex; align-items: center; background: #16181d">
    <pre style="flex: 1; white-space: pre-wrap; font: 16px/22px monospace; color: #d5d9e0">${text.replaceAll(/^\$.*/gm, '<b style="color: #7ee0a3">$&</b>')}</pre>
    <img width="460" style="border-radius: 8px" src="data:image/png;base64,${plot}">`)
  await saveScreenshot(page, 'demo', 590)
  await context.close()
}

describe('a newcomer', {
  tags: ['apt', 'chromium', 'script'],
  timeout: LONG.timeoutMs,
}, () => {
  let demo: TestDemo
  let browser: Browser
  let url: string
  let work: string
  const run = (commands: string) => outputOf(demo.shell(`exec </dev/null\n${commands}`, work))

  /** Runs commands on a terminal, and confirms whatever they ask. */
  async function type(commands: string): Promise<string> {
    const shell = demo.shell(`script -qec ${quoteShell(`set -e\n${commands}`)} /dev/null`, work)
    let confirmed = 0
    shell.child.stdout?.on('data', () => {
      const prompts = shell.stdout().match(/\[y\/n\]/gi)?.length ?? 0
      shell.child.stdin?.write('y\n'.repeat(prompts - confirmed))
      confirmed = prompts
    })
    const { code, stdout } = await shell.ended
    expect(code, stdout).toBe(0)
    return stdout
  }

  beforeAll(async () => {
    work = mkdtempSync(join(tmpdir(), 'my work-'))
    demo = startDemo([])
    browser = await launchChromium()
    url = new URL((await fetch(await demo.printed(SCREEN.link))).url).origin
    expect(demo.program.stdout()).toContain('the plot came back')
    expect(demo.program.stdout()).toMatch(/^=+\nMuster on muster-vm[^=]* PIN +\w{4}-\w{4}\n/m)
    await saveTerminalPicture(browser, demo.program.stdout())
  })
  afterAll(async () => {
    await browser.close()
    await demo[Symbol.asyncDispose]()
    rmSync(work, { recursive: true })
  })

  test('the link signs a browser in, which pairs and lends the machine, and may launch a cluster', async () => {
    const { page, context, consoleErrors } = await openPage(browser, url)
    const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true })
    await page.goto(await demo.printed(SCREEN.link))
    await until('the linked browser', async () => /Chrom/.exec(await run('muster device list'))?.[0], LONG)
    await page.getByRole('link', { name: 'Pair a machine' }).first().click()
    await pairInPage(page, await demo.printed(SCREEN.pin))
    await button('Check the machine').waitFor()
    const choice = page.url()
    await button('Check the machine').click()
    await page.getByText('root in both directions').waitFor()
    await saveScreenshot(page, 'lend', 900)
    await button('Lend this machine').click()
    await page.getByText('muster-vm is a node of demo').waitFor({ timeout: LONG.timeoutMs })
    await page.getByText('worker-own-0 has run a job').waitFor()
    const jobs = await run('squeue --noheader --states=all --name=muster-test --format=%T,%N')
    expect(jobs.trim()).toBe('COMPLETED,worker-own-0')
    expect(await run('srun printenv SLURMD_NODENAME')).toContain('worker-own-0')
    await run('muster-agent leave && muster machine delete demo/muster-vm --yes')

    await page.goto(choice)
    await page.getByRole('combobox', { name: 'Context' }).fill('muster/desktop')
    await page.getByRole('option', { name: /^(muster\/)?desktop\b/ }).click()
    await button('Preview changes').click()
    await button('Choose another context').waitFor()
    await button('Preview changes').click()
    await button('Apply').click()
    await page.getByText('Applied', { exact: true }).first().waitFor()

    await page.goto('/clusters/new')
    await button('Review plan').click()
    await button(/^Launch \d+ machines/).click()
    await page.getByText('have no ssh server').waitFor({ timeout: LONG.timeoutMs })
    expect(consoleErrors).toEqual([])
    await context.close()
    await run('muster down simulated --yes --delete-data')
  })

  test('the commands of getting-started.md work as printed', async () => {
    const examples = readExamples('docs/getting-started.md')
    const lending = examples.findIndex((block) => block.includes('--cluster demo'))
    const output = await type(examples.slice(0, lending).join(''))
    expect(output).toContain('100: 2 2 5 5')
    expect(await run(`cat ${demo.temporary}/muster-demo-*/machine/root/etc/motd`)).toContain('Welcome to the lab')
    expect(output).toMatch(/^head .*slurmctld/m)
    expect(output).toMatch(/^worker-harbor-\d+\s*$/m)
    await run('scancel --me')
    const lent = await type(examples.slice(lending).join(''))
    expect(lent).toContain('and has run a job')
    expect(lent).toMatch(/^worker-own-0\s*$/m)
    const hasLeft = async () => !(await run('sinfo --noheader --states=idle --format=%N')).includes('own') || undefined
    await until('Slurm to stop using the machine that has left', hasLeft, LONG)
  })

  test('a job spans two clouds without the coordinator, which restarts on Enter', async () => {
    process.kill(Number(await demo.printed(SCREEN.coordinatorPid)), 'SIGKILL')
    await demo.printed(/(Press Enter)/)
    // If the job does not finish, its output and the queue say why, and the other tests still get their coordinator.
    const { code, stdout, stderr } = await demo.shell(
      'timeout 300 muster run --nodes 2 -- srun printenv SLURMD_NODENAME </dev/null || { scontrol show job; sinfo -Nl; exit 1; }',
      work,
    ).ended
    demo.program.child.stdin?.write('\n')
    await demo.printed(/(coordinator is back)/)
    expect(code, stdout + stderr).toBe(0)
    expect(new Set(stdout.match(/^worker-\S+$/gm)).size, stdout).toBe(2)
  })

  test('a worker registers again after the head has deleted its node', async () => {
    // The job keeps the autoscaler from deleting the worker, and can run on no other.
    await run(`sbatch --output=/dev/null --constraint=meadow --wrap 'sleep 600'`)
    const findNode = async () => /worker-meadow-\d+/.exec(await run('squeue --states=RUNNING --format=%N'))?.[0]
    const node = await until('the job', findNode, LONG)
    const readAddress = () => run(`sinfo --noheader --Node --nodes=${node} --format=%o`)
    const address = await readAddress()
    await run(`scontrol update NodeName=${node} State=DOWN Reason=test && scontrol delete NodeName=${node}`)
    await until('the requeued job', findNode, LONG)
    expect(await readAddress()).toBe(address)
    await run('scancel --me')
  })

  test('--cluster localhost submits from a login node', async () => {
    const home = join(work, 'login')
    mkdirSync(join(home, 'project'), { recursive: true })
    const muster = `HOME=${quoteShell(home)} ${quoteShell(join(PROJECT_ROOT, 'bin/muster'))}`
    await run(`cd login/project && ${muster} run --cluster localhost -- sh -c 'echo $SLURMD_NODENAME >node.txt'`)
    expect(read(home, 'project/node.txt')).toMatch(/^worker-/)
  })

  test('every port is on loopback, also those of srun', async () => {
    const task = demo.shell(`cd ${demo.temporary} && exec srun sh -c 'echo started; cat'`)
    await until('the task', () => task.stdout() || undefined, LONG)
    const pids = demo.listProcesses().map((line) => `pid=${Number.parseInt(line, 10)},`)
    const sockets = execFileSync('ss', ['-Hltunp'], { encoding: 'utf8' }).split('\n')
    const own = sockets.filter((line) => pids.some((pid) => line.includes(pid)))
    task.child.stdin?.end()
    await task.ended
    expect(own.join()).toContain(':6818')
    expect(own.join()).toContain(`pid=${task.pid},`)
    expect(own.filter((line) => !/^(127\.|\[::1\])/.test(line.split(/\s+/)[4] ?? ''))).toEqual([])
  })

  test('another user cannot sign in', async () => {
    const link = await demo.printed(SCREEN.link)
    expect((await fetch(link.slice(0, -1))).status).toBe(403)
    const { accounts } = createApiClient({ baseUrl: url, random: systemRandom, fetch: createCookieFetch(fetch, url) })
    await expect(accounts.signUp({ login: 'mallory', password: 'a long enough password' })).rejects.toMatchObject({
      code: 'registration-closed',
    })
    const { page, context } = await openPage(browser, url)
    await page.goto('/signin')
    await page.getByText('the laboratory').click()
    await passProvider(page, 'marie')
    // The form is back only if the wrong password was refused.
    await page.getByLabel('Name').fill('marie')
    await page.getByLabel('Password').fill(await demo.printed(SCREEN.password))
    await page.getByRole('button', { name: 'Sign in' }).click()
    await page.getByText('marie').first().waitFor()
    await page.waitForURL(({ origin }) => origin === url)
    await context.close()
  })

  test('another user cannot reach the key or the sockets that Slurm requires', { tags: ['root'] }, async () => {
    const config = await run('scontrol show config')
    expect(config).toMatch(/AuthType += auth\/munge/)
    const socket = /socket=([^,]+)/.exec(config)?.[1] ?? ''
    const asNobody = ['--reuid=65534', '--regid=65534', '--clear-groups', 'stat', socket]
    expect((await startProgram('setpriv', asNobody).ended).stderr).toContain('Permission denied')
  })

  test('the pages hand out a CLI that works', async () => {
    const install = `export HOME=$PWD/installed; ${installCommand(url, 'cli')}; ~/.local/bin/muster --version`
    await until('the downloads', () => run(install).catch(() => undefined), { timeoutMs: 180_000 })
  })

  test('the commands of the README work as printed', async () => {
    const filter = (path: string) => !/\.png$|\/(fits|job-\d+)$/.test(path)
    cpSync(join(PROJECT_ROOT, 'examples'), join(work, 'examples'), { recursive: true, filter })
    await run('muster machine delete muster-vm --yes && muster-agent pair --yes')
    const pin = await demo.printed(/new PIN: (\S+)/)
    const output = await type(readExamples('README.md').join('').replace('WDJB-MJHT', pin))
    expect(read(work, 'examples/analysis/pendulum.png')).toContain('PNG')
    expect(readdirSync(join(work, 'examples/sweep/fits'))).toHaveLength(6)
    expect(output).toContain('Applied desktop')
    expect(output).toContain('and has run a job')
    expect(output).toMatch(/^head .*slurmctld/m)
    expect(output).toMatch(/in meadow .*Workers move out/)
  })

  test('the cluster comes back after "muster down"', async () => {
    await run('muster up --yes')
    await until('Slurm', () => run('sinfo').catch(() => undefined), LONG)
    expect(await run('cd "$(mktemp -dp .)" && muster run -- echo again')).toMatch(/^again$/m)
  })

  test('kill -9 leaves nothing, not even what a job has detached', async () => {
    await run(`sbatch --output=/dev/null --wrap 'cd ${demo.temporary}; setsid -f sleep 4321; sleep 600'`)
    await until('the job', () => demo.listProcesses().find((line) => / sleep 4321 $/.test(line)), LONG)
    await demo.program.stop('SIGKILL')
    await expect.poll(demo.listProcesses, { timeout: LONG.timeoutMs }).toEqual([])
    expect(readdirSync(demo.temporary)).toEqual([])
    expect(readdirSync(demo.home)).toEqual([])
  })
})
