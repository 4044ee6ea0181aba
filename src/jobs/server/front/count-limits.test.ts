import { describe, expect, it } from 'vitest'
import { EVENTS_QUEUE, type QueueConfig } from '../../wire/index.ts'
import { EVENTS_CONFIG } from '../events/event-dispatcher.ts'
import { updatedConfig } from '../registry/option-changes.ts'
import { QUEUES_PRESETS, queueConfig, storedConfig } from './config.ts'
import { storedLimits } from './count-limits.ts'

const DEFAULTS = QUEUES_PRESETS.standard.queue
const read = (name: string, stored: object) =>
  storedConfig(name, JSON.parse(JSON.stringify(stored)), DEFAULTS, expect.fail)
const stored = (name: string, config: QueueConfig) => ({ ...config, ...storedLimits(name, config) })

const OLD_DEFAULTS: [string, Partial<QueueConfig>, keyof QueueConfig][] = [
  ['mails', { max_size: 10_000, dead_letters_max: 10_000 }, 'dead_letters_max'],
  ['mails', { max_size: 70_000, dead_letters_max: 70_000 }, 'dead_letters_max'],
  ['mails', { max_size: 5, dead_letters_max: 1_000 }, 'dead_letters_max'],
  ['mails', { max_size: 5, dead_letters_max: 10_000 }, 'dead_letters_max'],
  ['workflow.order', { max_size: 100_000, dead_letters_max: 1_000 }, 'dead_letters_max'],
  [EVENTS_QUEUE, { keep_jobs_max: 100_000 }, 'keep_jobs_max'],
]

describe('a count limit', () => {
  it.each(OLD_DEFAULTS)('is unwritten if %s has the stored default %j', (name, options, limit) => {
    const config = read(name, options)
    expect(config[limit]).toBe(null)
    expect(read(name, stored(name, updatedConfig(name, { max_size: 77 }, config)))[limit]).toBe(
      null,
    )
  })

  it.each(OLD_DEFAULTS)('applies if %s is declared with %j', (name, options, limit) => {
    const config = queueConfig(name, options, DEFAULTS)
    expect(read(name, stored(name, config))[limit]).toBe(options[limit])
  })

  it('applies if it is stored with another value', () => {
    expect(read('mails', { dead_letters_max: 1_000, keep_jobs_max: 100_000 })).toMatchObject({
      dead_letters_max: 1_000,
      keep_jobs_max: 100_000,
    })
  })

  it('is stored so that a node of 0.8.0 drops nothing either', () => {
    expect(stored('mails', DEFAULTS).dead_letters_max).toBe(10_000_000)
  })

  it('is not set by what the workers and nodes of 0.8.0 declare by themselves', () => {
    const ofWorker = { dead_letters_max: 1_000, unwind_cancelled_jobs: true }
    expect(queueConfig('workflow.order', ofWorker, DEFAULTS).dead_letters_max).toBe(null)
    const ofNode = { ...EVENTS_CONFIG, keep_jobs_max: 100_000 }
    expect(queueConfig(EVENTS_QUEUE, ofNode, DEFAULTS).keep_jobs_max).toBeUndefined()
  })
})
