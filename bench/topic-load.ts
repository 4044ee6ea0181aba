/**
 * Generates subscriptions and topics that resemble those of a large installation. They are the same
 * on every machine.
 *
 * A topic is `region.site.kind.device.event`, with 8 regions, 40 sites, 12 kinds, 500 devices and
 * 20 events. Some names are more common than others. Each index is the square of a uniform random
 * number, so the first quarter of the names accounts for half of the traffic.
 *
 * A pattern starts as such a topic and always gets at least one wildcard. Of 100 patterns, 70 have
 * `*` in place of one to three of their five segments, 18 end in `#` after two or three segments,
 * and 12 have `#` in place of all but the last two segments. With 10,000 patterns, this gives about
 * 28 matches per topic. Patterns may repeat, as the interests of real subscribers do.
 */
import { createSeededRandom } from '../src/core/base/index.ts'

const NAMES = [
  { stem: 'region', count: 8 },
  { stem: 'site', count: 40 },
  { stem: 'kind', count: 12 },
  { stem: 'device', count: 500 },
  { stem: 'event', count: 20 },
]

export interface TopicLoad {
  topic(): string
  pattern(): string
}

export function createTopicLoad(seed: string): TopicLoad {
  const random = createSeededRandom(seed, () => 0)

  function segments(): string[] {
    return NAMES.map(({ stem, count }) => `${stem}-${Math.floor(random.next() ** 2 * count)}`)
  }

  function pattern(): string {
    const words = segments()
    const shape = random.next()
    if (shape < 0.7) {
      const stars = 1 + random.int(3)
      for (const at of random.sample([0, 1, 2, 3, 4], stars)) words[at] = '*'
    } else if (shape < 0.88) {
      words.length = 2 + random.int(2)
      words.push('#')
    } else {
      words.splice(0, 3, '#')
    }
    return flat(words.join('.'))
  }

  return { topic: () => flat(segments().join('.')), pattern }
}

/**
 * Returns the text as a flat string, like one that comes from a parser. A freshly concatenated
 * string may still be stored as a tree of its parts.
 */
function flat(text: string): string {
  return Buffer.from(text).toString('latin1')
}
