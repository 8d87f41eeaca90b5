#!/bin/sh
# Runs in a Debian tree: a KDC for CERN.CH, and an XRootD server that admits only Ada, by her ticket or her grid proxy.
set -eu
host=$1 password=$2

printf '[libdefaults]\ndefault_realm = CERN.CH\n[realms]\nCERN.CH = {\nkdc = localhost\n}\n' >/etc/krb5.conf
printf '[kdcdefaults]\nkdc_listen = 88\nkdc_tcp_listen = 88\n' >/etc/krb5kdc/kdc.conf
mkdir -p /srv/certificates /srv/globus /eos/data
cd /srv
kdb5_util create -s -P "$password"
kadmin.local addprinc -pw "$password" lovelace
kadmin.local addprinc -randkey "xrootd/$host"
kadmin.local ktadd -k /srv/keytab "xrootd/$host"
krb5kdc

certify() { openssl req -quiet -x509 -newkey rsa:2048 -noenc -days 2 "$@"; }
issue() {
  certify -CA certificates/ca.pem -CAkey ca.key -addext basicConstraints=critical,CA:FALSE \
    -addext keyUsage=critical,digitalSignature,keyEncipherment "$@"
}
certify -subj /O=Grid/CN=CA -addext keyUsage=critical,keyCertSign,cRLSign -keyout ca.key -out certificates/ca.pem
cp certificates/ca.pem "certificates/$(openssl x509 -hash -noout -in certificates/ca.pem).0"
issue -subj "/O=Grid/CN=$host" -addext "subjectAltName=DNS:$host" -keyout host.key -out host.pem
issue -subj /O=Grid/CN=Ada -keyout globus/userkey.pem -out globus/usercert.pem

for run in 1 2 3 4; do echo "events of run$run" >"/eos/data/run$run"; done
echo '"/O=Grid/CN=Ada" lovelace' >grid-mapfile
echo 'u lovelace /eos rl' >access
cat >xrootd.cfg <<END
all.export /eos
xrootd.seclib default
sec.protocol krb5 /srv/keytab xrootd/$host@CERN.CH
sec.protocol gsi -certdir:/srv/certificates -cert:/srv/host.pem -key:/srv/host.key -gridmap:/srv/grid-mapfile -crl:0
ofs.authorize
acc.authdb /srv/access
END
chown xrootd keytab host.key host.pem
cd /tmp
setpriv --reuid xrootd --regid xrootd --clear-groups xrootd -I v4 -c /srv/xrootd.cfg &
wait
