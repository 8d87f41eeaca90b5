import { expect, test } from 'vitest'
import { htcondor } from '../src/cluster/htcondor.ts'
import { readDirectives } from '../src/cluster/slurm.ts'

test.each(['a\nqueue 1000', '$ENV(HOME)', 'a\\'])('the account %j does not reach a submit file', (account) => {
  expect(() => htcondor.submitOptions({ name: 'a', account }, readDirectives(''))).toThrow('--account')
})

test('all options that only Slurm has are named at once, but MPI on one worker is allowed', () => {
  const directives = readDirectives('#SBATCH -q long -o log')
  expect(() => htcondor.submitOptions({ name: 'a', nodes: 2, partition: 'gpu' }, directives)).toThrow(
    '--nodes, --partition, #SBATCH --qos, #SBATCH --output',
  )
  expect(htcondor.submitOptions({ name: 'a', nodes: 1, cpus: 4 }, readDirectives(''))).toContain('request_cpus = 4')
})
