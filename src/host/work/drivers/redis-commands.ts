/** These wait by design, subscribe, or are what a client sends by itself to set up a connection. */
const UNMEASURED =
  /^(?:B[LRZ]|XREAD|WAIT|[PS]?(?:UN)?SUBSCRIBE|MONITOR|HELLO|AUTH|CLIENT|INFO|SELECT|READONLY|ASKING|CLUSTER|SENTINEL|QUIT)/i

export function isMeasuredCommand(name: string): boolean {
  return !UNMEASURED.test(name)
}
