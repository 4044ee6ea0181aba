import { describe, expect, it } from 'vitest'
import { sampleNode } from '../../../../test/support/node-facts.ts'
import { examine } from './examination.ts'
import { factsOf } from './facts/facts-shape.ts'
import { doctorOf, rule } from './rule.ts'

const slowDisk = rule({
  code: 'disk_slow',
  find: ({ nodes }) => nodes.map(({ node_id: id }, index) => ({ id, ms: 100 * (index + 1) })),
  severity: ({ ms }) => (ms > 100 ? 'critical' : 'warning'),
  node: ({ id }) => id,
  subject: ({ id }) => id,
  summary: ({ id, ms }) => `The disk of ${id} takes ${ms} ms.`,
  subjects: [],
  evidence: [],
  remedy: 'Replace it.',
  command: '',
  since: ({ ms }) => (ms > 100 ? 5 : undefined),
})

describe('a rule', () => {
  const exam = examine([sampleNode('a'), sampleNode('b')], [])

  it('reports each case that it finds, with columns that are constant or computed', () => {
    expect(slowDisk.examine(exam)).toMatchObject([
      { code: 'disk_slow', node: 'a', severity: 'warning', remedy: 'Replace it.' },
      { code: 'disk_slow', node: 'b', severity: 'critical', since: 5 },
    ])
  })

  it('is about the node, unless it names something else', () => {
    const plain = rule({
      code: 'disk_old',
      find: ({ nodes }) => nodes.map(({ node_id: id }) => id),
      severity: 'info',
      node: (id) => id,
      summary: 'A disk is old.',
      remedy: 'Replace it.',
      command: '',
    })
    expect(plain.examine(exam)[0]).toMatchObject({
      subject: 'a',
      subjects: [{ kind: 'node', id: 'a', text: 'a' }],
      evidence: [],
    })
  })

  it('leaves out a column without a value', () => {
    expect(slowDisk.examine(exam)[0]).not.toHaveProperty('since')
  })

  it('makes a doctor that lists each code once', () => {
    const doctor = doctorOf(factsOf.record({}), [slowDisk, slowDisk])
    expect(doctor.codes).toEqual(['disk_slow'])
    expect(doctor.examine(exam)).toHaveLength(4)
  })
})
