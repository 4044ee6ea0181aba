/** Detects the supervisor that restarts this process when it exits. */
import { existsSync } from 'node:fs'

type Environment = Readonly<Record<string, string | undefined>>

/** Docker and Podman create one of these files in each container. */
const CONTAINER_MARKS = ['/.dockerenv', '/run/.containerenv']

/**
 * @param setting The value of the `supervised` setting. Null means to detect the supervisor.
 * @returns The supervisor's name, or undefined if none is known.
 */
export function supervisorOf(
  setting: boolean | null,
  environment: Environment = process.env,
  { pid, ppid }: Pick<NodeJS.Process, 'pid' | 'ppid'> = process,
): string | undefined {
  if (setting === false) return undefined
  // Processes that a service starts inherit its variables. A node counts as supervised only if it
  // is the main process or its direct child, for example below a script.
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
