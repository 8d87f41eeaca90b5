/** Shell commands that export the proxy of /etc/environment, which systemd does not pass to services. */
export const EXPORT_PROXY = `for name in http_proxy https_proxy no_proxy; do
  value=$(sed -nE "s/^\\s*(export\\s+)?$name=//Ip" /etc/environment 2>/dev/null | tail -n 1 | tr -d "\\"'")
  [ -z "$value" ] || export "$name=$value"
done`
