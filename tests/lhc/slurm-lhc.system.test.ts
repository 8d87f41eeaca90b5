import { describe, expect, test } from 'vitest'
import { EOS, IMAGE, KINIT, TIMEOUT_MS, useLhcSite } from './lhc-site.ts'

describe('slurm-lhc on one cloud', { tags: ['lxd-clouds', 'conda-channel'], timeout: TIMEOUT_MS }, () => {
  const { laptop, ssh, instances } = useLhcSite('slurm-lhc')

  test('the head has /cvmfs, also in containers', async () => {
    await laptop().run('muster up muster/slurm-lhc --cloud cloud-a --yes')
    expect(await ssh(`apptainer exec ${IMAGE} ls /cvmfs/sft.cern.ch`)).toBe('lcg')
  })

  test('jobs read from EOS with a ticket or with a grid proxy, and not without', async () => {
    await ssh(KINIT)
    expect(await laptop().run(`mkdir fit; cd fit; muster run -- xrdcp -s ${EOS}/run1 -`)).toBe('events of run1')
    await expect(ssh(`kdestroy; srun xrdcp ${EOS}/run2 -`)).rejects.toThrow('Auth failed')
    await laptop().run('rsync -a .globus slurm-lhc:')
    expect(await ssh(`voms-proxy-init >&2; srun xrdcp -s ${EOS}/run2 -`)).toBe('events of run2')
  })

  test('a job in an image from /cvmfs finds the proxy', async () => {
    const command = `cd fit; muster run --container ${IMAGE} -- sh -c 'ls $X509_USER_PROXY'`
    expect(await laptop().run(command)).toBe('/home/ada/.x509up')
  })

  test('the head uses the cache, and connects directly while that is down', async () => {
    const cache = (await instances('cloud-a')).find(({ hostname }) => hostname === 'cache-cloud-a-0')
    // An unprivileged container has no autofs.
    const mount = (name: string) => `sudo mkdir /cvmfs/${name}; sudo mount -t cvmfs ${name} /cvmfs/${name}`
    await ssh(mount('lhcbdev.cern.ch'))
    expect(await cache?.run('systemctl stop squid; cat /var/log/squid/access.log')).toContain('lhcbdev.cern.ch')
    expect(await ssh(`${mount('atlas-condb.cern.ch')}; findmnt -no SOURCE /cvmfs/atlas-condb.cern.ch`)).toBe(
      'atlas-condb.cern.ch',
    )
  })
})
