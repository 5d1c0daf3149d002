// Who uses the UI, and what they may see.
import { signal } from "@preact/signals";
import { get } from "./api";

/** The answer of /api/v1/whoami. */
export interface Caller {
  login?: string;
  hasTeams: boolean;
  isAdmin: boolean;
  readsAll: boolean;
  /** Whether the caller may name namespaces or tenants that are not in `teams`. */
  mayNameOthers: boolean;
  teams: Team[];
}

export interface Team {
  name: string;
  selector: string;
  mayRead: boolean;
  series: number;
  limits: { series?: number; runningQueries?: number; queryMemory?: number };
}

/** Has no rights until `identify` has returned. */
export const caller = signal<Caller>({ hasTeams: false, isAdmin: false, readsAll: false, mayNameOthers: false, teams: [] });

export const isAdmin = (): boolean => caller.value.isAdmin;
export const readableTeams = ({ teams }: Caller): Team[] => teams.filter(({ mayRead }) => mayRead);
export const loadCaller = async (signal?: AbortSignal): Promise<Caller> => (await get<Caller>("whoami", {}, signal)).data;
