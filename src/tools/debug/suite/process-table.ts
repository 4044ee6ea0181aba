/** Lists the processes on this host, using /proc on Linux and `ps` elsewhere. */
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'

export interface ProcessRow {
  readonly pid: number
  readonly ppid: number
  /** The process group id. */
  readonly group: number
  /**
   * The process state: `R` running, `S` sleeping, `D` waiting for disk, `T` stopped, or `Z` exited
   * (a zombie).
   */
  readonly state: string
  /**
   * The start time in clock ticks, which is higher for processes that started later. It is 0 if
   * unknown.
   */
  readonly started: number
  /** The CPU time used since the process started. */
  readonly cpu_seconds: number
  readonly memory_mb: number
  readonly command: string
}

/**
 * The values of `getconf CLK_TCK` and `getconf PAGESIZE`, which are assumed to be the same on every
 * Linux that Node.js runs on.
 */
const TICKS_PER_SECOND = 100
const PAGE_BYTES = 4096
const TCP_LISTEN_STATE = '0A'

export function processTable(): ProcessRow[] {
  if (!existsSync('/proc/self/stat')) return tableOfPs()
  return readdirSync('/proc').flatMap((name) =>
    /^\d+$/.test(name) ? (rowOfProc(Number(name)) ?? []) : [],
  )
}

function rowOfProc(pid: number): ProcessRow | undefined {
  const stat = readOrNothing(`/proc/${pid}/stat`)
  // The command name is in parentheses and may itself contain spaces and parentheses.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [state = '', ppid, group] = fields
  if (state === '') return undefined
  const [user, system, startTicks, pages] = [11, 12, 19, 21].map((at) => Number(fields[at])) as [
    number,
    number,
    number,
    number,
  ]
  return {
    pid,
    ppid: Number(ppid),
    group: Number(group),
    state,
    started: startTicks,
    cpu_seconds: (user + system) / TICKS_PER_SECOND,
    memory_mb: Math.round((pages * PAGE_BYTES) / 2 ** 20),
    // The command line is read lazily, because most callers only look at a few processes.
    get command() {
      const line = readOrNothing(`/proc/${pid}/cmdline`).replaceAll('\0', ' ').trim()
      return line || stat.slice(stat.indexOf('('), stat.lastIndexOf(')') + 1)
    },
  }
}

function tableOfPs(): ProcessRow[] {
  const text = execFileSync('ps', ['-A', '-o', 'pid=,ppid=,pgid=,state=,time=,rss=,command='], {
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  })
  return text.split('\n').flatMap((line) => {
    const [, pid, ppid, group, state = '', time = '', rss, command = ''] =
      /^\s*(\d+)\s+(\d+)\s+(\d+)\s+(\S+)\s+(\S+)\s+(\d+)\s+(.*)$/.exec(line) ?? []
    if (pid === undefined) return []
    const seconds = time.split(/[-:]/).reduce((sum, part) => 60 * sum + Number(part), 0)
    const memory = Math.round(Number(rss) / 1024)
    return {
      pid: Number(pid),
      ppid: Number(ppid),
      group: Number(group),
      state: state.charAt(0),
      started: 0,
      cpu_seconds: seconds,
      memory_mb: memory,
      command,
    }
  })
}

/**
 * Returns the ports that each process listens on, keyed by process id. This only works on Linux;
 * elsewhere the lists are empty.
 */
export function listeningPorts(pids: readonly number[]): ReadonlyMap<number, readonly number[]> {
  const ports = new Map<string, number>()
  for (const file of ['/proc/net/tcp', '/proc/net/tcp6']) {
    for (const line of readOrNothing(file).split('\n').slice(1)) {
      const [, address = '', , state, , , , , , inode = ''] = line.trim().split(/\s+/)
      if (state === TCP_LISTEN_STATE)
        ports.set(`socket:[${inode}]`, Number.parseInt(address.split(':')[1] ?? '', 16))
    }
  }
  return new Map(
    pids.map((pid) => [
      pid,
      [...new Set(descriptorsOf(pid).flatMap((target) => ports.get(target) ?? []))].sort(
        (a, b) => a - b,
      ),
    ]),
  )
}

function descriptorsOf(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).map((name) => readlinkSync(`/proc/${pid}/fd/${name}`))
  } catch {
    // The process has already exited.
    return []
  }
}

export function readOrNothing(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}
