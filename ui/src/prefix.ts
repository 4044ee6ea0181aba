const { pathname } = new URL(import.meta.url)

/**
 * The path before `/ui/` and `/mgmt/`: empty on the monitoring port, and chosen by the program on
 * the port of its web server.
 */
export const PREFIX = pathname.slice(0, pathname.lastIndexOf('/ui/'))
