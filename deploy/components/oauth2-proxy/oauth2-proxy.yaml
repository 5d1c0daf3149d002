apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: oauth2-proxy
  namespace: pleiades
spec:
  # Browsers send the session cookie only over HTTPS.
  tls:
    - hosts: [metrics.example.com]
      secretName: pleiades-ingress-tls
  rules:
    - host: metrics.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: oauth2-proxy
                port:
                  name: http
---
apiVersion: v1
kind: Service
metadata:
  name: oauth2-proxy
  namespace: pleiades
  labels:
    app.kubernetes.io/name: oauth2-proxy
spec:
  selector:
    app.kubernetes.io/name: oauth2-proxy
  ports:
    - name: http
      port: 4180
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: oauth2-proxy
  namespace: pleiades
  labels:
    app.kubernetes.io/name: oauth2-proxy
spec:
  # Sessions are in cookies, so any pod can answer.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: oauth2-proxy
  template:
    metadata:
      labels:
        app.kubernetes.io/name: oauth2-proxy
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: oauth2-proxy
          image: quay.io/oauth2-proxy/oauth2-proxy:v7.15.6
          args:
            - --http-address=:4180
            - --upstream=http://querier:9090/
            # Longer than --query.timeout.
            - --upstream-timeout=150s
            - --provider=oidc
            - --code-challenge-method=S256
            - --skip-provider-button=true
            # The teams file decides what each user of the issuer may see.
            - --email-domain=*
            # The ID token, as a bearer token.
            - --pass-authorization-header=true
            # Queriers refuse an expired ID token, and some issuers give it only five minutes.
            - --cookie-refresh=4m
            # Pages of other sites cannot make calls with the session.
            - --cookie-samesite=lax
            # The calls of an open page get status 401, since they cannot follow a redirect to the issuer.
            - --api-route=^/api/
            - --silence-ping-logging=true
          envFrom:
            - secretRef:
                name: oauth2-proxy
          ports:
            - name: http
              containerPort: 4180
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /ping
              port: http
            timeoutSeconds: 10
            failureThreshold: 18
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
