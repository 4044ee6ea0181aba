/** The dashboard page for services and for the DNS gateways that answer for them. */
import type { SystemPage } from '../../cluster/contract/index.ts'

/** The capability that nodes with a DNS gateway announce. */
export const GATEWAY_CAPABILITY = 'dns_gateway'

export const servicesPage: SystemPage = {
  path: 'services',
  title: 'Services',
  about: 'Servers that programs find by name. The DNS gateway leaves out those that do not answer.',
  tables: [
    {
      type: 'services',
      title: 'Services',
      row: 'service',
      columns: {
        name: 'Its name, and its namespace after that',
        state: 'Whether it is found, and why not',
        targets: 'Where its server is reached',
        node: 'The node that registered it',
        since: 'Since when its state is what it is',
      },
      none: 'No service has a name. Programs use node.services.register; mpreg client dns-register names any other server.',
      explain: {
        kind: 'service',
        question: 'Why is a service found, or not?',
        example: 'feed.market',
      },
    },
    {
      type: 'dns_gateways',
      title: 'DNS gateways',
      row: 'gateway',
      capability: GATEWAY_CAPABILITY,
      columns: {
        state: 'Where it answers',
        zones: 'Ends of the names that it answers for',
        questions: 'Questions since its start',
        unknown_names: 'Of them, those for names that do not exist',
        failed: 'Questions that were malformed, or had no answer for another reason',
        mean_ms: 'Time that an answer took',
        last_error: 'The last failure',
      },
      none: 'No node has one: set dns_gateway_enabled on a node, and programs find services by the DNS.',
    },
  ],
  charts: [{ metric: 'dns_questions', title: 'DNS questions a second', of: 'sum' }],
}
