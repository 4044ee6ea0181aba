/**
 * Decides whether a host is inside the system, and so gets the headers of a trace. It is if its
 * name leads to a loopback or private address, or if the setting `inside_hosts` lists it.
 */
import { BlockList, isIP, type Socket } from 'node:net'

/**
 * Loopback, RFC 1918 and RFC 4193. Link-local addresses belong to the platform, not to services.
 */
const PRIVATE = [
  ...['127.0.0.0/8', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'],
  ...['::1', 'fc00::/7'],
]

export class InsideHosts {
  readonly #addresses = new BlockList()
  readonly #names = new Set<string>()
  readonly #suffixes: string[] = []
  /** A connection carries many requests, usually to one host. */
  readonly #verdicts = new WeakMap<Socket, { readonly host: string; readonly isInside: boolean }>()

  /** @param listed Names, patterns such as `*.example.org`, addresses and networks. */
  constructor(listed: readonly string[] = []) {
    for (const entry of [...PRIVATE, ...listed]) {
      const [address = '', bits] = entry.split('/')
      const family = familyOf(address)
      if (family && bits) this.#addresses.addSubnet(address, Number(bits), family)
      else if (family) this.#addresses.addAddress(address, family)
      else if (entry.startsWith('*.')) this.#suffixes.push(nameIn(entry.slice(1)))
      else this.#names.add(nameIn(entry))
    }
  }

  /**
   * @param host The host that the request is meant for, with or without its port.
   * @param socket The open connection that carries the request, unless it is known to lead to a
   *   proxy. Undici may name such a socket after the host behind the proxy.
   */
  has(host: string, socket: Socket | undefined): boolean {
    if (socket === undefined) return this.#decide(nameIn(host), socket)
    const known = this.#verdicts.get(socket)
    if (known?.host === host) return known.isInside
    const isInside = this.#decide(nameIn(host), socket)
    this.#verdicts.set(socket, { host, isInside })
    return isInside
  }

  #decide(name: string, socket: Socket | undefined): boolean {
    if (isIP(name) !== 0) return this.#hasAddress(name)
    if (this.#names.has(name) || this.#suffixes.some((suffix) => name.endsWith(suffix))) return true
    // A socket that has looked up another name, or none, leads to a proxy or lies in a tunnel.
    const dialled: unknown = Object(socket)._host
    const isDirect = typeof dialled === 'string' && nameIn(dialled) === name
    return isDirect ? this.#hasAddress(socket?.remoteAddress ?? '') : name === 'localhost'
  }

  #hasAddress(address: string): boolean {
    const family = familyOf(address)
    return family !== undefined && this.#addresses.check(address, family)
  }
}

function familyOf(address: string): 'ipv4' | 'ipv6' | undefined {
  const version = isIP(address)
  return version === 0 ? undefined : `ipv${version as 4 | 6}`
}

function nameIn(host: string): string {
  const name = /^\[(.*)\]/.exec(host)?.[1] ?? host.replace(/\.?(?::\d*)?$/, '')
  return name.toLowerCase()
}
