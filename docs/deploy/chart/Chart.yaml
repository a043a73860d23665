apiVersion: v2
name: srsx
description: A clustered media proxy in front of SRS and other origins
version: 0.8.0
appVersion: 0.8.0
