/** What starts this process again when it ends. */
import { existsSync } from 'node:fs'

type Environment = Readonly<Record<string, string | undefined>>

/** Docker and Podman put one of these into each container. */
const CONTAINER_MARKS = ['/.dockerenv', '/run/.containerenv']

/**
 * @param setting `supervised`; null: find out
 * @returns undefined: nothing is known that does
 */
export function supervisorOf(
  setting: boolean | null,
  environment: Environment = process.env,
  { pid, ppid }: Pick<NodeJS.Process, 'pid' | 'ppid'> = process,
): string | undefined {
  if (setting === false) return undefined
  // Programs that a service starts inherit its variables. A node may run below a script, but not
  // deeper.
  const isDirect = (id: string | undefined): boolean => id === `${pid}` || id === `${ppid}`
  const { INVOCATION_ID, NOTIFY_SOCKET, SYSTEMD_EXEC_PID } = environment
  const isService = INVOCATION_ID !== undefined || NOTIFY_SOCKET !== undefined
  if (isService && (SYSTEMD_EXEC_PID === undefined || isDirect(SYSTEMD_EXEC_PID))) return 'systemd'
  if (environment.pm_id !== undefined) return 'pm2'
  if (isDirect('1') && isInContainer(environment)) return 'the container engine'
  return setting === true ? 'its supervisor' : undefined
}

function isInContainer({ KUBERNETES_SERVICE_HOST, container }: Environment): boolean {
  return (
    KUBERNETES_SERVICE_HOST !== undefined ||
    container !== undefined ||
    CONTAINER_MARKS.some((mark) => existsSync(mark))
  )
}
