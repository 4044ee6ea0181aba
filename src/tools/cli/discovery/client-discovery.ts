/** `mpreg client namespace-policy` has the commands of `mpreg discovery policy` that only read. */
import type { Command } from 'commander'
import { addPolicyHistory } from './policy.ts'

export function addClientDiscoveryCommands(client: Command): void {
  addPolicyHistory(
    client.command('namespace-policy').description('Show the namespace rules and their history.'),
  )
}
