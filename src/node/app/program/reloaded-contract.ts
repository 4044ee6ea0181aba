/** The contract of a node whose module a development server may load again. */
import type { LogScope } from '../../../core/base/index.ts'
import { contractRule } from '../../../core/client/check-options.ts'
import type { ContractChecks } from '../../../core/client/contract/checks.ts'
import type { Contract } from '../../../core/client/contract/contract.ts'
import { didYouMean } from '../../../core/telemetry/index.ts'

export class ReloadedContract {
  current: Contract | undefined
  readonly #checks: ContractChecks | undefined
  readonly #log: LogScope
  #hasWarned = false

  constructor(first: Contract | undefined, checks: ContractChecks | undefined, log: LogScope) {
    this.current = first
    this.#checks = checks
    this.#log = log
  }

  /** Never throws, because the node keeps running with its previous contract. */
  replace(next: Contract | undefined): void {
    if (next === this.current) return
    const problem = this.#problemWith(next)
    if (problem === undefined) {
      this.current = next
      this.#checks?.replace(next as Contract)
    } else if (!this.#hasWarned) {
      this.#hasWarned = true
      this.#log.warn(`hotNode keeps the node's previous contract: ${problem}`)
    }
  }

  /** A workflow may be outside the contract on purpose, so only a likely typo is reported. */
  checkWorkflowName(name: string): void {
    const declared = Object.keys(this.current?.workflows ?? {})
    const suggestion = declared.includes(name) ? '' : didYouMean(name, declared)
    if (suggestion !== '')
      this.#log.warn(
        `the contract has no workflow '${name}', so nothing validates its runs${suggestion}`,
      )
  }

  #problemWith(next: Contract | undefined): string | undefined {
    if (!contractRule.holds(next))
      return 'pass the contract to it too, as in hotNode(name, create, { contract }), or restart after each edit of the contract'
    if (this.current === undefined) return 'restart the server to give the node a contract'
    return richNamesOf(next) === richNamesOf(this.current)
      ? undefined
      : 'restart the server after you change richValues, or add a function that has them'
  }
}

/** Calls are wrapped for rich values once, when the node is created. */
function richNamesOf({ functions = {}, richValues }: Partial<Contract> = {}): string | undefined {
  return richValues ? JSON.stringify(Object.keys(functions).sort()) : undefined
}
