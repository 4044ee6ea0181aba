/**
 * The workflows of an application. Its code defines them on a node that is only a placeholder, so
 * whatever else it does with that node has no effect.
 */

import { createRealEnv, defaultsRule, silentLog } from '../../core/base/index.ts'
import type { Contract } from '../../core/client/contract/contract.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { HOOK_SLOT } from '../client/hooks/hook-slot.ts'
import type { EncryptionOptions } from '../encryption/index.ts'
import { checkWorkflow } from '../workflows/check-workflow-options.ts'
import type { RunDeps } from '../workflows/open-step.ts'
import type { Definition } from '../workflows/run-driver.ts'
import type { WorkflowOptions } from '../workflows/workflow-api.ts'
import { createPlaceholder } from './placeholder.ts'
import type { RunExport } from './run-export.ts'

export interface NodeOptions {
  readonly contract?: Contract | undefined
  readonly encryption?: EncryptionOptions | undefined
  readonly defaults?: unknown
}

/** A workflow as a worker would run it. */
export interface DefinedWorkflow {
  readonly define: Definition
  readonly options: WorkflowOptions
  readonly checks: RunDeps['client']['checks']
}

export class WorkflowCode {
  readonly #workflows = new Map<string, DefinedWorkflow>()
  /** The keys of the application, with which a command can read its runs from the database. */
  encryption: EncryptionOptions | undefined

  get names(): string[] {
    return [...this.#workflows.keys()]
  }

  /**
   * Returns what the application gets in place of a node or a client.
   * @throws {InvalidOptionError} If a real node would refuse `defaults`.
   */
  createNode({ contract, defaults, encryption }: NodeOptions): unknown {
    if (!defaultsRule.holds(defaults))
      throw new InvalidOptionError(`option 'defaults' must be ${defaultsRule.wanted}`)
    this.encryption ??= encryption
    const checks = contract?.createChecks(createRealEnv({ log: silentLog }))
    const workflow = (name: string, define: Definition, options: WorkflowOptions = {}) => {
      checkWorkflow(name, define, options)
      this.#workflows.set(name, { define, options, checks })
      return node
    }
    // No hook runs in a replay, because it may have effects.
    const node = createPlaceholder(() => {}, { workflow, [HOOK_SLOT]: {} })
    return node
  }

  /** @throws {InvalidOptionError} If the code does not define the workflow of this run. */
  workflowOf({ workflow: name }: RunExport): DefinedWorkflow {
    const workflow = this.#workflows.get(name)
    if (workflow === undefined)
      throw new InvalidOptionError(
        `the run belongs to workflow '${name}', and the code defines ${this.names.length === 0 ? 'no workflow' : `only [${this.names.join(', ')}]`}: pass the code that calls workflow('${name}', …)`,
      )
    return workflow
  }
}
