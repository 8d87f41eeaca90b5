import { BUILD_PACKAGES } from '@muster/contexts/plugins/slurm/build-tools.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createLaptop } from '../up/laptop.ts'
import { startSite } from '../up/site.ts'
import { equip, HOOK_TIMEOUT_MS, keepIfRequested, runIn, type Target, testRealWork } from './cases.ts'
import { MIRRORS, startServers } from './servers.ts'

/** Uses each development tool, and prints `built` and `pip`. */
const BUILD = `cd "$(mktemp -d)"
git init --quiet
printf '#include <stdio.h>\\nint main(void) { puts("built"); }\\n' > hello.c
make --silent hello
./hello
python3 -m venv venv
venv/bin/pip --version | cut -c 1-3`

describe('real work on the default cluster', {
  tags: ['lxd-clouds', 'conda-channel', 'registry'],
  timeout: 300_000,
}, () => {
  const stack = new AsyncDisposableStack()
  let target: Target
  beforeAll(async () => {
    const site = stack.use(await startSite(BUILD_PACKAGES.apt))
    await startServers(stack, site.host, site.mirror)
    const laptop = stack.use(await createLaptop(site))
    target = { laptop, mirror: site.mirror, host: 'lab', options: '' }
    await equip(laptop)
    await runIn(
      target,
      '.',
      `muster up --cloud cloud-a --yes; echo 'mirrors: ${JSON.stringify(MIRRORS)}' >> lab.yaml; muster up --yes`,
    )
  }, HOOK_TIMEOUT_MS)
  afterAll(() => keepIfRequested(target?.laptop).finally(() => stack.disposeAsync()), HOOK_TIMEOUT_MS)

  test("cc, make, git and venv work in a new worker's first job, and on the head", async () => {
    await runIn(target, 'tools', `cat > build.sh <<'END'\n${BUILD}\nEND`)
    for (const command of ['muster run -- sh -e build.sh', 'ssh lab sh -e < build.sh'])
      expect((await runIn(target, 'tools', command)).stdout).toBe('built\npip\n')
  })

  testRealWork(() => target)

  test("srun starts the environment's MPI too, with several ranks on each worker", async () => {
    const command = `muster run --nodes 2 --cpus 2 -- sh -c 'make && srun ./pi && rm pi'`
    const { stdout, stderr } = await runIn(target, 'examples/mpi', command)
    expect(stdout.match(/^rank \d of 4 /gm)).toHaveLength(4)
    expect(stderr).not.toContain('PMIx')
    expect(stderr).toContain('of 4 CPUs busy')
  })

  test('on one worker, mpirun starts a rank for each CPU', async () => {
    const { stdout } = await runIn(target, 'examples/mpi', 'muster run --cpus 2 -- make run')
    expect(stdout.match(/^rank \d of 2 /gm)).toHaveLength(2)
  })

  test("one command gives the folder's environment to a plain batch job", async () => {
    const script = `#!/bin/bash\nsource ~/muster-runs/activate sweep\npython -c "import uncertainties as u; print(u.ufloat(2, 1) * 2)"`
    const submit = `echo '${script}' | ssh lab 'sbatch --wait --output=log; cat log'`
    expect((await runIn(target, '.', submit)).stdout).toContain('4.0+/-2.0')
  })

  test('R comes from conda', async () => {
    const commands = `echo 'dependencies: [r-base]' > environment.yml
      muster run -- Rscript -e 'cat(round(coef(lm(dist ~ speed, cars))[[2]], 2))'`
    expect((await runIn(target, 'statistics', commands)).stdout).toBe('3.93')
  })
})
