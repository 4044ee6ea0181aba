/** One nginx as the balancer of all HTTP services. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { serve } from '../../../drivers/servers.ts'
import { HOST } from './assignment.ts'

export interface Balanced {
  readonly port: number
  /** The ports of all instances that will ever run. Nginx skips those that refuse a connection. */
  readonly upstreams: readonly number[]
}

/** Returns the function that stops it. */
export function startBalancer(
  folder: string,
  services: readonly Balanced[],
): Promise<() => Promise<void>> {
  const blocks = services.map(
    ({ port, upstreams }) => `
    upstream at${port} { ${upstreams.map((one) => `server ${HOST}:${one} max_fails=0;`).join(' ')} }
    server { listen ${HOST}:${port}; location / { proxy_pass http://at${port}; } }`,
  )
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${kind};`,
  )
  // Only the level `notice` tells that it listens. Later lines would be kept for no purpose.
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; error_log stderr notice;
    events { worker_connections 4096; }
    http { access_log off; error_log stderr crit; ${temporary.join(' ')} ${blocks.join('')} }`,
  )
  return serve('nginx', 'event method', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'])
}
