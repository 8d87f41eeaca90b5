import type { SignedRepository, VendorRepository } from './distribution.ts'
import { APPTAINER_KEY, CVMFS_KEY, CVMFS_OLD_KEY, EPEL_9_KEY, EPEL_10_KEY } from './vendor-keys.ts'

/** @see https://docs.fedoraproject.org/en-US/epel/ */
export const EPEL_9: SignedRepository = {
  name: 'epel',
  url: 'https://dl.fedoraproject.org/pub/epel/9/Everything/$basearch/',
  key: { armored: EPEL_9_KEY },
}

/** `10z` follows the current minor release. `10` is built for CentOS Stream, which is ahead of it. */
export const EPEL_10: SignedRepository = {
  name: 'epel',
  url: 'https://dl.fedoraproject.org/pub/epel/10z/Everything/$basearch/',
  key: { armored: EPEL_10_KEY },
}

/** CodeReady Builder, on which many of EPEL's packages depend. */
export const CRB: VendorRepository = { name: 'crb', isPredefined: true }

const HTCONDOR = 'https://htcss-downloads.chtc.wisc.edu/repo'
/** HTCondor's long-term support channel. */
const HTCONDOR_CHANNEL = '25.0'
/** Downloaded, because there is no second source with which to verify a copy. */
const HTCONDOR_KEY = { url: `${HTCONDOR}/keys/HTCondor-${HTCONDOR_CHANNEL}-Key` }

/** @see https://htcondor.readthedocs.io/en/lts/getting-htcondor/from-our-repositories.html */
export function condorForApt(os: 'debian' | 'ubuntu', codename: string): SignedRepository {
  return { name: 'htcondor', url: `${HTCONDOR}/${os}/${HTCONDOR_CHANNEL}`, suite: codename, key: HTCONDOR_KEY }
}

/** The repository that the package `htcondor-release` defines. */
export function condorForDnf(release: number): SignedRepository {
  return { name: 'htcondor', url: `${HTCONDOR}/${HTCONDOR_CHANNEL}/el${release}/$basearch/release`, key: HTCONDOR_KEY }
}

const CVMFS_HOST = 'cvmrepo.s3.cern.ch/cvmrepo'

/** @see "Package Repositories" at https://cvmfs.readthedocs.io/ */
export function cvmfsForApt(codename: string): SignedRepository {
  return {
    name: 'cernvm',
    url: `http://${CVMFS_HOST}/apt`,
    suite: `${codename}-prod`,
    key: { armored: CVMFS_KEY + CVMFS_OLD_KEY },
  }
}

/** @see "Package Repositories" at https://cvmfs.readthedocs.io/ */
export function cvmfsForDnf(release: number): SignedRepository {
  return {
    name: 'cernvm',
    url: `http://${CVMFS_HOST}/yum/cvmfs/EL/${release}/$basearch/`,
    // An RPM has only one signature. Those for EL 9 still have that of the old key, which EL 10 refuses to import.
    key: { armored: release === 9 ? CVMFS_KEY + CVMFS_OLD_KEY : CVMFS_KEY },
  }
}

/** `ppa:apptainer/ppa`. @see https://apptainer.org/docs/admin/latest/installation.html */
export function apptainerForUbuntu(codename: string): SignedRepository {
  return {
    name: 'apptainer',
    url: 'https://ppa.launchpadcontent.net/apptainer/ppa/ubuntu',
    suite: codename,
    key: { armored: APPTAINER_KEY },
  }
}
