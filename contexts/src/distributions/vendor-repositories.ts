import type { SignedRepository, VendorRepository } from './distribution.ts'

/** @see https://docs.fedoraproject.org/en-US/epel/ and, for the fingerprint, https://fedoraproject.org/security/ */
export const EPEL_9: SignedRepository = {
  name: 'epel',
  url: 'https://dl.fedoraproject.org/pub/epel/9/Everything/$basearch/',
  keyUrl: 'https://dl.fedoraproject.org/pub/epel/RPM-GPG-KEY-EPEL-9',
  fingerprints: ['FF8AD1344597106ECE813B918A3872BF3228467C'],
}

/** `10z` follows the current minor release. `10` is built for CentOS Stream, which is ahead of it. */
export const EPEL_10: SignedRepository = {
  name: 'epel',
  url: 'https://dl.fedoraproject.org/pub/epel/10z/Everything/$basearch/',
  keyUrl: 'https://dl.fedoraproject.org/pub/epel/RPM-GPG-KEY-EPEL-10',
  fingerprints: ['7D8D15CBFC4E62688591FB2633D98517E37ED158'],
}

/** CodeReady Builder, on which many of EPEL's packages depend. */
export const CRB: VendorRepository = { name: 'crb', isPredefined: true }

const HTCONDOR = 'https://htcss-downloads.chtc.wisc.edu/repo'
/** HTCondor's long-term support channel. */
const HTCONDOR_CHANNEL = '25.0'
const HTCONDOR_KEY = { keyUrl: `${HTCONDOR}/keys/HTCondor-${HTCONDOR_CHANNEL}-Key`, fingerprints: [] }

/** @see https://htcondor.readthedocs.io/en/lts/getting-htcondor/from-our-repositories.html */
export function condorForApt(os: 'debian' | 'ubuntu', codename: string): SignedRepository {
  return { name: 'htcondor', url: `${HTCONDOR}/${os}/${HTCONDOR_CHANNEL}`, suite: codename, ...HTCONDOR_KEY }
}

/** The repository that the package `htcondor-release` defines. */
export function condorForDnf(release: number): SignedRepository {
  return { name: 'htcondor', url: `${HTCONDOR}/${HTCONDOR_CHANNEL}/el${release}/$basearch/release`, ...HTCONDOR_KEY }
}

const CVMFS_HOST = 'cvmrepo.s3.cern.ch/cvmrepo'
/** The RSA key of 2024. */
const CVMFS_KEY = 'FD80468D49B3B24C341741FC8CE0A76C497EA957'
/** The DSA key of 2010. It is still in the apt keyring, but EL 9 rejects it. */
const CVMFS_OLD_KEY = '70B9890488208E315ED45208230D389D8AE45CE7'

/** @see "Package Repositories" at https://cvmfs.readthedocs.io/ */
export function cvmfsForApt(codename: string): SignedRepository {
  return {
    name: 'cernvm',
    url: `http://${CVMFS_HOST}/apt`,
    suite: `${codename}-prod`,
    keyUrl: `https://${CVMFS_HOST}/apt/cernvm.gpg`,
    fingerprints: [CVMFS_KEY, CVMFS_OLD_KEY],
  }
}

/** @see "Package Repositories" at https://cvmfs.readthedocs.io/ */
export function cvmfsForDnf(release: number): SignedRepository {
  return {
    name: 'cernvm',
    url: `http://${CVMFS_HOST}/yum/cvmfs/EL/${release}/$basearch/`,
    keyUrl: `https://${CVMFS_HOST}/yum/RPM-GPG-KEY-CernVM-2048`,
    fingerprints: [CVMFS_KEY],
  }
}

const APPTAINER_KEY = 'F6B0F5193D4F3301EF491FF0AFE36534FC6218AE'

/** `ppa:apptainer/ppa`. @see https://apptainer.org/docs/admin/latest/installation.html */
export function apptainerForUbuntu(codename: string): SignedRepository {
  return {
    name: 'apptainer',
    url: 'https://ppa.launchpadcontent.net/apptainer/ppa/ubuntu',
    suite: codename,
    keyUrl: `https://keyserver.ubuntu.com/pks/lookup?op=get&search=0x${APPTAINER_KEY}`,
    fingerprints: [APPTAINER_KEY],
  }
}
