/**
 * The workflows of an application. Its code defines them on a node that is only a placeholder, so
 * whatever else it does with that node has no effect.
 */
import { createRealEnv, silentLog } from '../../core/base/index.ts'
import type { Contract } from '../../core/client/contract/contract.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { withNewDefaults } from '../api/queue-client.ts'
import { checkStepOptions, checkWorkflowOptions } from '../workflows/check-workflow-options.ts'
import type { RunDeps } from '../workflows/open-step.ts'
import type { Definition } from '../workflows/run-driver.ts'
import type { WorkflowOptions } from '../workflows/workflow-api.ts'
import { createPlaceholder } from './placeholder.ts'
import type { RunExport } from './run-export.ts'

export interface NodeOptions {
  readonly contract?: Contract | undefined
  /** With `as exported`, the workflow unwinds if the queue of the exported run did. */
  readonly defaults?: string | null | undefined
}

/** A workflow as a worker would run it. */
export interface DefinedWorkflow {
  readonly define: Definition
  readonly options: WorkflowOptions
  readonly checks: RunDeps['client']['checks']
  readonly hasNewDefaults: boolean
}

interface Defined extends Omit<DefinedWorkflow, 'hasNewDefaults'>, Pick<NodeOptions, 'defaults'> {}

export class WorkflowCode {
  readonly #workflows = new Map<string, Defined>()

  get names(): string[] {
    return [...this.#workflows.keys()]
  }

  /** Returns what the application gets in place of a node or a client. */
  createNode({ contract, defaults }: NodeOptions): unknown {
    const checks = contract?.createChecks(createRealEnv({ log: silentLog }))
    const workflow = (name: string, define: Definition, options: WorkflowOptions = {}) => {
      checkWorkflowOptions('workflow', options)
      checkStepOptions(options.steps ?? {})
      this.#workflows.set(name, { define, options, checks, defaults })
      return node
    }
    const node = createPlaceholder(() => {}, { workflow })
    return node
  }

  /** @throws {InvalidOptionError} If the code does not define the workflow of this run. */
  workflowOf({ unwinds, workflow: name }: RunExport): DefinedWorkflow {
    const workflow = this.#workflows.get(name)
    if (workflow === undefined)
      throw new InvalidOptionError(
        `the run belongs to workflow '${name}', and the code defines ${this.names.length === 0 ? 'no workflow' : `only [${this.names.join(', ')}]`}: pass the code that calls workflow('${name}', …)`,
      )
    const { defaults, options } = workflow
    const hasNewDefaults =
      defaults === 'as exported' ? unwinds && !options.cancellation : defaults === '0.6'
    return {
      ...workflow,
      hasNewDefaults,
      options: hasNewDefaults ? withNewDefaults(options) : options,
    }
  }
}
