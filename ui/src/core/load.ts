// Loads data again when its inputs change, and keeps the last result meanwhile.
import { useCallback, useEffect, useRef, useState } from "preact/hooks";

export interface Loaded<T> {
  /** The last result. */
  data?: T;
  /** Why the last attempt failed. */
  error?: Error;
  /** When the running attempt began, in milliseconds of `performance.now()`. */
  since?: number;
  /** How long the last successful attempt took, in milliseconds. */
  took?: number;
  isCancelled?: boolean;
  cancel: () => void;
}

let nRunning = 0;

/** Returns true while any part of the page is loading. */
export const isLoading = () => nRunning > 0;

/** Calls `load` when `key` changes; null loads nothing. `load` may `show` partial results before it ends. */
export function useLoad<T>(key: string | null, load: (signal: AbortSignal, show: (partial: T) => void) => Promise<T>): Loaded<T> {
  const [state, setState] = useState<Omit<Loaded<T>, "cancel">>({});
  const running = useRef<AbortController | null>(null);
  useEffect(() => {
    if (key === null) {
      setState({});
      return;
    }
    const attempt = new AbortController();
    running.current = attempt;
    const since = performance.now();
    setState(({ data, took, error }) => ({ data, took, error, since }) as Omit<Loaded<T>, "cancel">);
    nRunning++;
    const end = (next: Omit<Loaded<T>, "cancel">) => {
      nRunning--;
      if (running.current !== attempt) return;
      running.current = null;
      setState((last) => ({ ...(last.data === undefined ? {} : { data: last.data }), ...next }));
    };
    const show = (data: T): void => {
      if (running.current === attempt) setState({ data, since });
    };
    load(attempt.signal, show).then(
      (data) => end({ data, took: performance.now() - since }),
      (error: Error) => end(error.name === "AbortError" ? { isCancelled: true } : { error }),
    );
    return () => {
      if (running.current === attempt) running.current = null;
      attempt.abort();
    };
  }, [key]);
  const cancel = useCallback(() => running.current?.abort(), []);
  return { ...state, cancel };
}

/** Runs tasks in order, a few at a time, so that one page does not occupy all connections of the browser. */
export class Queue {
  private running = 0;
  private readonly waiting: (() => void)[] = [];

  constructor(private readonly most: number) {}

  async run<T>(task: () => Promise<T>): Promise<T> {
    while (this.running >= this.most) await new Promise<void>((resolve) => this.waiting.push(resolve));
    this.running++;
    try {
      return await task();
    } finally {
      this.running--;
      this.waiting.shift()?.();
    }
  }
}
