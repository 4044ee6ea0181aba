/** A source that reads a cluster list from a file. A missing file counts as an empty list. */
import { parseJsonText } from '../../../core/files/index.ts'
import { listedClusters } from '../cluster-list.ts'
import type { SourceIo } from '../io.ts'
import { type Source, SourceError } from '../source.ts'
import { needed, type SourceConfig } from '../source-config.ts'

export function staticFileSource(config: SourceConfig, io: Pick<SourceIo, 'read'>): Source {
  const protocol = 'static_config'
  const path = needed(config.configPath, 'config_path')
  return {
    protocol,
    name: `${protocol} ${path}`,
    intervalSeconds: config.discoveryInterval ?? 60,
    knowsClusters: true,
    async ask() {
      const text = await io.read(path)
      if (text === undefined) {
        const remark = 'there is no such file yet, so it lists nothing'
        return { clusters: [], omitted: [], remark }
      }
      try {
        return listedClusters(parseJsonText(text), protocol)
      } catch (cause) {
        throw new SourceError(`${path}: ${(cause as Error).message}`, { cause })
      }
    },
  }
}
