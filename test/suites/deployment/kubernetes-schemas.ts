/** Checks manifests against the schemas of Kubernetes' API, which the package kubernetes-models has. */

import { validate as deployment } from "kubernetes-models/_schemas/IoK8sApiAppsV1Deployment";
import { validate as statefulSet } from "kubernetes-models/_schemas/IoK8sApiAppsV1StatefulSet";
import { validate as service } from "kubernetes-models/_schemas/IoK8sApiCoreV1Service";
import { validate as budget } from "kubernetes-models/_schemas/IoK8sApiPolicyV1PodDisruptionBudget";

interface Validator {
  (manifest: unknown): boolean;
  readonly errors?: readonly { readonly instancePath: string; readonly keyword: string }[] | null;
}

const validators: Readonly<Record<string, Validator>> = {
  Deployment: deployment,
  PodDisruptionBudget: budget,
  Service: service,
  StatefulSet: statefulSet,
};

/** The validators allow unknown fields, which kubectl refuses. They read each field that they know, so the unread are unknown. */
export function schemaFaults(manifest: { readonly kind: string }): string[] {
  const validate = validators[manifest.kind];
  if (validate === undefined) return [`${manifest.kind}: no schema`];
  const unread = new Set<string>();
  const watch = (value: unknown, path: string): unknown => {
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((each, index) => watch(each, `${path}/${index}`));
    const fields = Object.entries(value).map(([key, each]) => [key, watch(each, `${path}/${key}`)] as const);
    for (const [key] of fields) unread.add(`${path}/${key}`);
    return new Proxy(Object.fromEntries(fields), {
      get: (target, key: string) => (unread.delete(`${path}/${key}`), target[key]),
    });
  };
  validate(watch(manifest, ""));
  return [
    ...(validate.errors ?? []).map(({ instancePath, keyword }) => `${instancePath}: ${keyword}`),
    ...[...unread].map((path) => `${path}: unknown`),
  ];
}
