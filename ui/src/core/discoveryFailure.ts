// Follows the errors of discovery.
import { get } from "./api";
import { isAdmin } from "./caller";
import { failureText, type Failures } from "./discovery";
import { useLoad } from "./load";
import { now } from "./range";

/** Returns a text about the errors of discovery, which is empty if there are none. Nothing waits for it, since it needs a leader. */
export function useDiscoveryFailure(): string {
  const { data, error } = useLoad(isAdmin() ? String(now.value) : null, async (signal) => (await get<Failures>("status/discovery", {}, signal)).data);
  return error ? `The state of discovery is unknown: ${error.message}.` : data ? failureText(data) : "";
}
