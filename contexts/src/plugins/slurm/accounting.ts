import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { afterState, planPorts } from '../../resources/cluster-setup.ts'
import type { Resource } from '../../resources/resource.ts'
import { dropInOf, KEEP_RUNNING, ORIGIN, ownedBy, PORTS, SCRIPT_FOLDER, scriptFile, textFile } from './layout.ts'
import { MUNGE_KEY } from './munge.ts'
import { setsAny } from './own-lines.ts'

/** The unit of the accounting database. */
export const DATABASE_UNIT = 'muster-slurm-database'
const DATABASE_UNIT_FILE = `/etc/systemd/system/${DATABASE_UNIT}.service`
const DATABASE_SCRIPT = `${SCRIPT_FOLDER}/database`
const SLURMDBD_CONFIG = '/etc/slurm/slurmdbd.conf'
/** Only the account `slurm` can enter its folder, and MariaDB has no TCP port. So the database needs no password. */
const SOCKET = `/run/${DATABASE_UNIT}/socket`
/** With TLS, MariaDB 11.4 and later spend up to seconds of every start on a new RSA key. Their clients must opt out too. */
const CONNECTION = `--socket=${SOCKET} --skip-ssl`
/** Creating or upgrading the tables can take minutes on a slow volume. */
const START_TIMEOUT_SECONDS = 900

/** Sized for a small head. Slurm's accounting guide asks for the long lock timeout. */
const MARIADB_OPTIONS = [
  '--innodb-buffer-pool-size=64M',
  '--innodb-log-file-size=32M',
  '--innodb-lock-wait-timeout=900',
  '--key-buffer-size=1M',
  '--aria-pagecache-buffer-size=4M',
].join(' ')

/** Whether the head runs slurmdbd, rather than the owner using another one or none. */
export function hasOwnDatabase(ownLines: readonly string[]): boolean {
  return !setsAny(ownLines, 'AccountingStorageType', 'AccountingStorageHost')
}

/** Lines of `slurm.conf` that send accounting data to slurmdbd. */
export function accountingLines(host: string): readonly string[] {
  return ['AccountingStorageType=accounting_storage/slurmdbd', `AccountingStorageHost=${host}`]
}

/**
 * Plans slurmdbd and a MariaDB of its own, which is independent of any other on the machine.
 * @param folder - the database gets a subfolder of it
 */
export function planAccounting(folder: string, cluster: MachineSetup | undefined): readonly Resource[] {
  const config = [
    'AuthType=auth/munge',
    'DbdHost=localhost',
    'SlurmUser=slurm',
    'PidFile=/run/slurmdbd/slurmdbd.pid',
    'StorageType=accounting_storage/mysql',
    'StorageHost=localhost',
    'StorageUser=slurm',
    // Jobs stay long enough for a yearly report. Workers that come and go cause many events.
    ...['Event', 'Resv', 'Step', 'Suspend'].map((records) => `Purge${records}After=3months`),
    ...['Job', 'TXN', 'Usage'].map((records) => `Purge${records}After=24months`),
  ]
  const dropIn = [
    '[Unit]',
    `Wants=${DATABASE_UNIT}.service`,
    `After=${DATABASE_UNIT}.service`,
    'StartLimitIntervalSec=0',
    '[Service]',
    'User=slurm',
    'Group=slurm',
    'RuntimeDirectory=slurmdbd',
    'PIDFile=',
    `Environment=MYSQL_UNIX_PORT=${SOCKET}`,
    '# The first start of slurmctld fails unless slurmdbd responds.',
    // `kill -0` would fail while the main process is still root, which it is for a moment.
    `ExecStartPost=/bin/bash -c 'until : 2>/dev/null </dev/tcp/127.0.0.1/${PORTS.accounting}; do test -d /proc/$MAINPID || exit; sleep 0.2; done'`,
    `TimeoutStartSec=${START_TIMEOUT_SECONDS}`,
    ...KEEP_RUNNING,
  ]
  return [
    scriptFile(DATABASE_SCRIPT, databaseScript(`${folder}/database`)),
    textFile(DATABASE_UNIT_FILE, databaseUnit()),
    { ...textFile(SLURMDBD_CONFIG, config, 0o600), owner: ownedBy('slurm') },
    textFile(dropInOf('slurmdbd'), dropIn),
    ...planPorts(cluster, ORIGIN, { port: PORTS.accounting }),
    ...afterState(
      { kind: 'service', unit: DATABASE_UNIT, restartOn: [DATABASE_SCRIPT, DATABASE_UNIT_FILE], origin: ORIGIN },
      cluster,
    ),
    ...afterState(
      {
        kind: 'service',
        unit: 'slurmdbd',
        restartOn: [SLURMDBD_CONFIG, dropInOf('slurmdbd'), DATABASE_SCRIPT, MUNGE_KEY],
        origin: ORIGIN,
      },
      cluster,
    ),
  ]
}

function databaseUnit(): readonly string[] {
  return [
    '[Unit]',
    'Description=MariaDB for Slurm accounting',
    'StartLimitIntervalSec=0',
    '[Service]',
    'Type=notify',
    'User=slurm',
    'Group=slurm',
    `RuntimeDirectory=${DATABASE_UNIT}`,
    'RuntimeDirectoryMode=0700',
    'LimitNOFILE=32768',
    '# SELinux would confine a MariaDB that systemd or its shell starts to /var/lib/mysql, but not one that env starts.',
    `ExecStartPre=+/usr/bin/env sh ${DATABASE_SCRIPT} prepare`,
    `ExecStart=/usr/bin/env sh ${DATABASE_SCRIPT} run`,
    `ExecStartPost=/usr/bin/env sh ${DATABASE_SCRIPT} finish`,
    `TimeoutStartSec=${START_TIMEOUT_SECONDS}`,
    ...KEEP_RUNNING,
    '[Install]',
    'WantedBy=multi-user.target',
  ]
}

function databaseScript(data: string): string {
  return `set -e
data=${data}
case $1 in
  prepare)
    # The account may have had another ID on the previous machine.
    [ ! -d "$data" ] || exec chown -R slurm: "$data"
    # The folder gets its name last, so that an interrupted start leaves no half-made database.
    rm -rf "$data.new"
    mkdir -p -m 700 "$data.new"
    chown slurm: "$data.new"
    setpriv --reuid=slurm --regid=slurm --init-groups mariadb-install-db --no-defaults --datadir="$data.new" \\
      --skip-test-db --skip-name-resolve ${MARIADB_OPTIONS} >/dev/null
    mv "$data.new" "$data" ;;
  run)
    PATH=$PATH:/usr/libexec
    exec mariadbd --no-defaults --datadir="$data" ${CONNECTION} --pid-file=${SOCKET}.pid \\
      --skip-networking --skip-grant-tables ${MARIADB_OPTIONS} ;;
  finish)
    # This does nothing unless an older MariaDB has written the files.
    mariadb-upgrade --no-defaults ${CONNECTION} --silent || true
    # slurmdbd would create it too, but then fails once with the client library of Debian 13.
    mariadb --no-defaults ${CONNECTION} --execute='CREATE DATABASE IF NOT EXISTS slurm_acct_db' ;;
esac`
}
