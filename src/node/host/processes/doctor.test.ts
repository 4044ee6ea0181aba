import { describe, expect, it } from 'vitest'
import type { Examination } from '../../../core/telemetry/index.ts'
import { machineDoctor, machineFacts } from './doctor.ts'
import type { MachineView } from './machine-view.ts'
import type { ProcessFailure, ProcessReport } from './messages.ts'

interface Case {
  readonly second: Partial<ProcessReport>
  readonly reloadFailure?: ProcessFailure
  readonly finds: readonly string[]
}

const lastFailure = { at: 1_000, reason: 'exit code 1' }

const CASES: Readonly<Record<string, Case>> = {
  'a process that is being replaced, again': {
    second: { state: 'stopping', replacements: 20 },
    finds: [],
  },
  'a process that was killed once': {
    second: { state: 'waiting', failuresInRow: 1, lastFailure },
    finds: [],
  },
  'a process that fails after each start': {
    second: { state: 'waiting', failuresInRow: 3, lastFailure },
    finds: ['warning process_failing ws://oak:7402'],
  },
  'a process without heartbeats': {
    second: { state: 'running', isStuck: true, pid: 77 },
    finds: ['warning process_stuck ws://oak:7402'],
  },
  'a reload into a broken program': {
    second: {},
    reloadFailure: lastFailure,
    finds: ['warning reload_failed ws://oak:7400'],
  },
}

describe('the doctor on multi-process hosts', () => {
  it.each(Object.entries(CASES))(
    'reports %s once, regardless of which process sees it',
    (_name, given) => {
      const { finds, reloadFailure = null, second } = given
      const processes = [{ number: 2, url: 'ws://oak:7402', failuresInRow: 0, ...second }]
      const view = { sharedUrl: 'ws://oak:7400', report: { processes, reloadFailure } }
      const facts = machineFacts(view as unknown as MachineView)
      const nodes = [{ node_id: 'a', ...facts }, { node_id: 'b', ...facts }, { node_id: 'alone' }]

      const findings = machineDoctor.examine({ nodes } as unknown as Examination)

      expect(machineDoctor.facts(facts)).toBeUndefined()
      expect(
        findings.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`),
      ).toEqual(finds)
    },
  )
})
