/**
 * Simulates separate hosts ("islands") on one machine, using network namespaces joined by a switch
 * that can be turned off. It requires root and the `ip` command, both of which are available in
 * continuous integration.
 */
import { spawnSync } from 'node:child_process'

export interface Islands {
  /** Names of the namespaces, for `ip netns exec`. */
  readonly names: readonly string[]
  /** Returns the IPv4 address of an island's host. */
  address(island: number): string
  /** Starts dropping all packets between the islands. */
  cut(): void
  heal(): void
  remove(): void
}

/**
 * Returns the reason why network namespaces are unavailable, or undefined if they are available.
 */
export function namespacesMissing(): string | undefined {
  if (process.platform !== 'linux') return 'network namespaces are a feature of Linux'
  if (process.getuid?.() !== 0) return 'network namespaces need root'
  const probe = `mpreg-probe-${process.pid}`
  const { error, status, stderr } = spawnSync('ip', ['netns', 'add', probe], { encoding: 'utf8' })
  if (error !== undefined || status !== 0)
    return `network namespaces cannot be made: ${error?.message ?? stderr.trim()}`
  spawnSync('ip', ['netns', 'del', probe])
  return undefined
}

/** Creates one namespace for each island, and one for the switch between them. */
export function createIslands(count: number): Islands {
  // Interface names have at most 15 characters.
  const tag = process.pid.toString(36)
  const hub = `mpreg-${tag}-hub`
  const names = Array.from({ length: count }, (_, i) => `mpreg-${tag}-${i}`)
  const address = (island: number) => `10.211.7.${island + 1}`
  const made: string[] = []

  function remove(): void {
    for (const name of made.splice(0)) ip('netns', 'del', name)
  }

  try {
    for (const name of [hub, ...names]) {
      ip('netns', 'add', name)
      made.push(name)
      ip('-n', name, 'link', 'set', 'lo', 'up')
    }
    ip('-n', hub, 'link', 'add', 'switch', 'type', 'bridge')
    ip('-n', hub, 'link', 'set', 'switch', 'up')
    for (const [i, name] of names.entries()) {
      ip(
        '-n',
        hub,
        'link',
        'add',
        `port${i}`,
        'type',
        'veth',
        'peer',
        'name',
        'eth0',
        'netns',
        name,
      )
      ip('-n', hub, 'link', 'set', `port${i}`, 'master', 'switch', 'up')
      ip('-n', name, 'address', 'add', `${address(i)}/24`, 'dev', 'eth0')
      ip('-n', name, 'link', 'set', 'eth0', 'up')
    }
  } catch (error) {
    remove()
    throw error
  }
  return {
    names,
    address,
    // Only the switch goes down. As when an intermediate switch fails, no host sees its own link go
    // down.
    cut: () => ip('-n', hub, 'link', 'set', 'switch', 'down'),
    heal: () => ip('-n', hub, 'link', 'set', 'switch', 'up'),
    remove,
  }
}

function ip(...args: string[]): void {
  const { error, status, stderr } = spawnSync('ip', args, { encoding: 'utf8' })
  if (error !== undefined || status !== 0)
    throw new Error(`ip ${args.join(' ')}: ${error?.message ?? stderr.trim()}`)
}
